export { RequestList } from './requests';

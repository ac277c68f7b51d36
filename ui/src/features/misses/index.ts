export { MissNotice } from './MissNotice';

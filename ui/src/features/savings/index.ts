export type { Change } from './Changes';
export { OwnParts } from './OwnParts';
export { SessionContext } from './SessionContext';

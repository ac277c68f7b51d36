export * from './client';
export { ApiError, messageOf } from './http';
export * from './partial';
export * from './query';
export {
  hasRole, identity, mayChange, mayDevelop, mayDevelopAny, mayManage, mayOperate, seesAll, seesContent, seesManagement,
} from './session';
export * from './useApi';
export * from './usePages';
export * from './useTimeline';

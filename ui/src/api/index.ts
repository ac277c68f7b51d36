export * from './client';
export { ApiError, messageOf } from './http';
export * from './query';
export { hasRole, identity, mayChange, mayManage, mayOperate, seesAll } from './session';
export * from './useApi';
export * from './usePages';

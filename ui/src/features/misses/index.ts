export * from './Misses';
export { MissNotice } from './MissNotice';

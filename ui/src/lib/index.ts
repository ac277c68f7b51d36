export * from './causes';
export * from './files';
export * from './format';
export * from './location';
export * from './period';
export * from './preferences';
export * from './store';
export * from './zone';

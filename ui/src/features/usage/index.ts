export * from './report';
export * from './useSpendSeries';

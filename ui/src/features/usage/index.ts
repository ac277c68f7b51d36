export * from './report';
export * from './UsageTotals';
export * from './useSpendSeries';

export * from './recordNotes';
export * from './report';
export * from './UsageTotals';
export * from './useSpendSeries';

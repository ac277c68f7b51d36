export { BudgetMeter } from './BudgetMeter';
export * from './status';

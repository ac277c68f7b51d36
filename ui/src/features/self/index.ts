export { BudgetRequests } from './BudgetRequests';

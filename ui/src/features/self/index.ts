export { BudgetRequests, SelfServiceOffer } from './BudgetRequests';

export { askForMore } from './askForMore';
export { BudgetRequests, SelfServiceOffer } from './BudgetRequests';

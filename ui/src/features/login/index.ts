export { startLogin, takeProof } from './oidc';
export type { Demand, Issuer } from './oidc';

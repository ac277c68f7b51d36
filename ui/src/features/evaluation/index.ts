// Actions that other screens offer for a request, span, trace or session.
export { AddToDataset } from './datasets/AddToDataset';
export { AddToQueue } from './review/AddToQueue';
export { ScoreButton } from './scores/ScoreButton';

// Actions that other screens offer for a request, span, trace or session.
export * from './Comments';
export { AddManyToDataset } from './datasets/AddManyToDataset';
export { AddToDataset } from './datasets/AddToDataset';
export { isNote } from './notes';
export { AddToQueue } from './review/AddToQueue';
export { ScoreButton, ScoreMenu } from './scores/ScoreButton';

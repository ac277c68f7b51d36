// Shows recorded content. It is outside input, so it never becomes HTML and never loads anything from another host.
import './conversation.css';

export { Conversation } from './Conversation';
export { Exchange } from './Exchange';
export { Fold } from './Fold';
export { JsonView } from './JsonView';
export { Markdown } from './Markdown';
export { MediaTeam } from './Media';
export { readSide, textOf, toMessages, withoutHistory } from './read/exchange';
export { withStreamedCalls } from './read/stream';
export type { Message, Part } from './read/model';

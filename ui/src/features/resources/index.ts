export { DeleteButton, EditorButton, mayWrite, partOfOwnTeam } from './editor/buttons';
export { ModelInput, ResourcePicker, Suggesting } from './editor/pickers';
export { NewSecret, ResourceEditor } from './editor/ResourceEditor';
export type { ResourceEditorProps } from './editor/ResourceEditor';
export { useSchema } from './editor/schema';
export type { Vendor } from './editor/schema';
export { testProvider, TestResults } from './gateway/health';
export type { TestResult } from './gateway/health';
export type { Model } from './gateway/Models';

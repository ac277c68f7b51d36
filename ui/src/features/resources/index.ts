export { DeleteButton, EditorButton, mayWrite } from './editor/buttons';
export { FormContext } from './editor/context';
export { ModelInput, ResourcePicker } from './editor/pickers';
export { NewSecret, ResourceEditor } from './editor/ResourceEditor';
export type { ResourceEditorProps } from './editor/ResourceEditor';

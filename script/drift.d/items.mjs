// Types of conversation items in the vendors' SDKs that have no kind in items.def, and their members that no budget judges.
import { unclassifiedItemsIn } from '../../tests/e2e/lib/sdk-items.mjs';
import { sdkHome } from './sources.mjs';

export const items = () => unclassifiedItemsIn(sdkHome);

// The names that people and SDKs use for resources.

export interface Titled { name: string; spec?: { title?: string; aliases?: string[] } }

/**
 * A dataset has a title. A prompt that an SDK created under a name that is taken, or not valid for a resource, has that
 * as its first alias, and a resource name that ends with a hash.
 */
export const displayName = ({ name, spec }: Titled): string =>
  spec?.title ?? (/-[0-9a-f]{12}$/.test(name) ? spec?.aliases?.[0] : undefined) ?? name;

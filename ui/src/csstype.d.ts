// React's types import these from the package csstype, which Debian's node-react does not include.
export type Properties<Length> = Record<string, string | Length | undefined>;

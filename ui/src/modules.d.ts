// esbuild imports an icon as its SVG text, and gathers imported style sheets into one file.
declare module 'icons/*.svg' {
  const svg: string;
  export default svg;
}
declare module '*.css';
declare module '*.def' {
  const text: string;
  export default text;
}

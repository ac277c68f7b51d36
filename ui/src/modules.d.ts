// esbuild turns an imported icon into a data URL, and gathers imported style sheets into one file.
declare module 'icons/*.svg' {
  const url: string;
  export default url;
}
declare module '*.css';

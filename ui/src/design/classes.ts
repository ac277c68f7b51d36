export type Tone = 'neutral' | 'accent' | 'good' | 'warn' | 'bad';

// Joins the class names that are not false or empty.
export const classes = (...names: (string | false | null | undefined)[]): string => names.filter(Boolean).join(' ');

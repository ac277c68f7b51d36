// Phoenix's notes are stored as scores without a value, and shown as comments.

export interface Score { id: string; team: string; at_us: number; name?: string; output?: unknown; why?: string }

export const isNote = ({ name, output, why }: Score): boolean => name === 'note' && (output ?? '') === '' && Boolean(why);

// A prompt has a resource name and aliases. The gateway records the first, and an SDK's spans whichever it used.
import { term } from '../../api';
import { Prompt } from './model';

export const namesOf = (prompt: Prompt): string[] => [prompt.name, ...prompt.spec.aliases ?? []];

/** The prompt that a team gets for a name. Its own takes precedence over a shared one. */
export function resolvePrompt(prompts: Prompt[], team: string, name: string): Prompt | undefined {
  const named = prompts.filter((prompt) => namesOf(prompt).includes(name));
  return named.find(({ spec }) => spec.team === team) ?? named.find(({ spec }) => !spec.team);
}

/** A filter for the requests and spans that used the prompt. */
export function usageFilter(prompt: Prompt, prompts: Prompt[]): string {
  const { team } = prompt.spec;
  const terms = namesOf(prompt).map((name) => {
    const withOwn = team ? [] : prompts.filter((other) => other.spec.team && namesOf(other).includes(name));
    return [term('prompt', name), ...withOwn.map((other) => term('team', other.spec.team ?? '', '!='))].join(' ');
  });
  return [terms.length > 1 ? `(${terms.join(' or ')})` : terms[0], team && term('team', team)].filter(Boolean).join(' ');
}

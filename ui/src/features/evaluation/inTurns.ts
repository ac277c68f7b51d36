import { messageOf } from '../../api';

const AT_ONCE = 4;

/** Runs `act` on a few items at a time, and returns for how many it returned true. It stops at a failure. */
export async function inTurns<T>(items: T[], act: (item: T, index: number) => Promise<boolean>): Promise<number> {
  let done = 0;
  for (let at = 0; at < items.length; at += AT_ONCE) {
    const results = await Promise.allSettled(items.slice(at, at + AT_ONCE).map((item, i) => act(item, at + i)));
    done += results.filter((result) => result.status === 'fulfilled' && result.value).length;
    for (const result of results) {
      if (result.status !== 'rejected') continue;
      throw new Error(`${messageOf(result.reason)}${items.length > 1 ? ` Done so far: ${done}.` : ''}`);
    }
  }
  return done;
}

// Translates the parameters of links from earlier versions, whose filter was called `q` and matched single records.

const SORTS = new Map(Object.entries({
  at: 'start', asked: 'model_asked', by: 'model', in: 'input_tokens', out: 'output_tokens', took: 'latency',
  steps: 'spans', requests: 'traces',
}));

const literal = (value: string): string =>
  (/^\w[\w.@/:-]*$/.test(value) && !/^(and|or|not)$/i.test(value) ? value : JSON.stringify(value));

type Changes = Record<string, string | undefined>;

function translateFilter(q: string, list: string): Changes {
  const changes: Changes = {};
  const terms: string[] = [];
  for (const [written = ''] of q.matchAll(/(?:[^\s"]|"[^"]*")+/g)) {
    // Quotes could stand anywhere in a word, and "" meant a quote.
    const word = written.replace(/"((?:[^"]|"")*)"/g, (_, inner: string) => inner.replaceAll('""', '"'));
    const [, name, operator = '', value = ''] = /^([\w.]+)(!=|>=|<=|[=<>])(.*)$/s.exec(word) ?? [];
    if (word === 'errors' || (name === 'errors' && operator === '=')) terms.push(`error=${String(value !== '0')}`);
    else if (name === undefined) terms.push(list === 'users' ? `user~${literal(word)}` : literal(word));
    else if (name === 'since' || name === 'until') changes[name] = value;
    else if (name === 'ms') terms.push(`latency${operator}${value}ms`);
    else {
      const isPattern = word === written && /^[\w.*/-]+$/.test(value);
      terms.push(`${name === 'requests' ? 'traces' : name}${operator}${isPattern ? value : literal(value)}`);
    }
    if (name === 'kind' && value !== 'request' && list === 'requests') changes.from = 'records';
  }
  const filter = terms.join(' ');
  const wrapped = { traces: `any(${filter})`, sessions: `any(any(${filter}))` }[list] ?? filter;
  return { ...changes, filter: filter && wrapped };
}

// Returns the changes to make to the parameters of a list, or undefined if they are current.
export function translateParams(params: URLSearchParams, list: string): Changes | undefined {
  const [q, after] = [params.get('q'), params.get('after')];
  const sort = params.get(`${list}.sort`) ?? (params.get('sort')?.endsWith('requests') ? params.get('sort') : null);
  if (q === null && after === null && sort === null) return undefined;
  const arrival = Number(after?.split(':')[0]);
  return {
    q: undefined,
    after: undefined,
    [`${list}.sort`]: undefined,
    // The other lists had no period, and records are kept for 30 days by default.
    ...(list !== 'users' && !params.has('since') && { since: '30d' }),
    ...(arrival > 0 && arrival < 1e17 && { until: new Date(arrival / 1000 + 1).toISOString() }),
    ...(sort !== null && { sort: sort.replace(/\w+/, (name) => SORTS.get(name) ?? name) }),
    ...(q !== null && translateFilter(q, list)),
  };
}

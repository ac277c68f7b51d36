// The tabs of a record's details.
import chat from 'icons/chat-left-text.svg';
import tags from 'icons/tags.svg';
import { Badge, Empty, Facts, Identifier, Money, Notice, Time } from '../../../design';
import { count, duration, failureOf } from '../../../lib';
import { Exchange, JsonView } from '../../conversation';
import { fields, isAbsent, list } from '../../conversation/read/json';
import { linkTo } from '../badges';
import { eventsOf, isRefused, isRequest, servedBy, typeOf } from '../record';
import { Row } from '../types';

// The server shows these parts of the metadata as the request's `targets`.
const TARGET_KEYS = ['quorate.attempts', 'quorate.skipped'];

export const hasContent = (row: Row): boolean => !isAbsent(row.input) || !isAbsent(row.output);

function whyNoContent(row: Row): JSX.Element {
  if (row.content_hidden) return <>Your role cannot read recorded content.</>;
  if (row.content_dropped) return <>They were sent, but not stored. {row.content_dropped}</>;
  if (!isRequest(row)) return <>The application sent none with this span, or they have expired.</>;
  if (row.name === 'race') return <>This is only the cost of a call that lost a race. Its request has the content.</>;
  if (row.name === 'late') return <>This is only the cost of a call that went on after its request. That request has the content.</>;
  if (row.attempts === 0 || isRefused(row)) return <>This request did not reach a provider, so its content was not recorded.</>;
  return <>The team did not have <code>record_content</code> turned on, or the content has expired.</>;
}

export function ContentTab({ row }: { row: Row }): JSX.Element {
  if (!hasContent(row)) return <Empty icon={chat} title="No input or output">{whyNoContent(row)}</Empty>;
  return (
    <>
      {row.cut && <Notice tone="warn">Part of this record was longer than the limit, and was cut.</Notice>}
      <Exchange input={row.input} output={row.output} metadata={row.metadata} team={row.team}
        verbatim={typeOf(row) === 'tool'} />
    </>
  );
}

export function DetailsTab({ row }: { row: Row }): JSX.Element {
  const { team } = row;
  const prompt = linkTo('prompts', row.prompt, { team, b: row.prompt_version ? String(row.prompt_version) : undefined });
  const labels = list(row.tags).map((tag, i) => <Badge key={i}>{String(tag)}</Badge>);
  return (
    <Facts items={[
      ['ID', <Identifier key="id" text={row.id} />],
      ['Started', <Time key="start" at={row.at_us / 1000} style="full" />],
      ['Type', (!isRequest(row) || row.model_asked || row.rpc_method) && typeOf(row)],
      ['Error code', row.code],
      ['Refused by budget', linkTo('budgets', row.budget)],
      ['Team', linkTo('teams', team)],
      ['Key', linkTo('keys', row.key)],
      ['User', linkTo('users', row.user)],
      ['Session', linkTo('sessions', row.session, { team })],
      ['Trace', linkTo('traces', row.trace, { team, span: row.id })],
      ['Requested model', row.model_asked],
      ['Served by', servedBy(row)],
      ['Finish reason', row.cut_off ? 'Cut off by the gateway’s output limit' : row.finish_reason],
      ['Paid twice', row.paid_twice_usd && <Money value={row.paid_twice_usd} />],
      ['Cache savings', row.cache_savings_usd && <Money value={row.cache_savings_usd} />],
      ['Routing', row.chosen],
      ['Diverted from', row.diverted_from && `${row.diverted_from}: ${failureOf(row.diverted_reason ?? '')}`],
      ['Gateway log', isRequest(row) && row.why],
      ['Method', row.rpc_method],
      ['Prompt', row.prompt && <>{prompt} {row.prompt_version && `v${row.prompt_version}`}</>],
      ['Cached tokens', row.cached_tokens > 0 && count(row.cached_tokens)],
      ['Gateway overhead', row.overhead_us > 0 && duration(row.overhead_us)],
      ['Stream', isRequest(row) && (row.stream ? 'Yes' : 'No')],
      ['Client', row.client_left && 'Disconnected early'],
      ['Tags', labels.length > 0 && labels],
      ['Environment', row.environment],
      ['Release', row.release],
      ['Project', row.project],
      ['Agent', row.agent],
      ['Reported by', row.source],
      ['Client address', row.client_ip],
      ['Node', row.node],
    ]} />
  );
}

export function MetadataTab({ row }: { row: Row }): JSX.Element {
  const own = Object.entries(fields(row.metadata)).filter(([key]) => !TARGET_KEYS.includes(key));
  const events = eventsOf(row).map(({ name, time_us, attributes }) =>
    ({ name, after: duration(time_us - row.at_us), ...attributes }));
  const sections = Object.entries({
    Metadata: typeof row.metadata === 'string' ? row.metadata : Object.fromEntries(own),
    'Parameters and usage': row.details,
    Events: events,
    Links: row.links,
  }).filter(([, value]) => (typeof value === 'object' ? Object.keys(value ?? {}).length > 0 : !isAbsent(value)));
  if (sections.length === 0) {
    return (
      <Empty icon={tags} title="No metadata">
        {row.content_hidden ? 'Your role cannot read the metadata of spans.'
          : <>Send span attributes, or the header <code>x-quorate-metadata</code> with a request.</>}
      </Empty>
    );
  }
  return (
    <>
      {sections.map(([title, value]) => (
        <section key={title} className="stack tight" aria-label={title}>
          <h3>{title}</h3>
          <div className="exchange-value"><JsonView value={value} /></div>
        </section>
      ))}
    </>
  );
}

// The model catalog: what the configured providers offer, at which price and with which capabilities.
import icon from 'icons/cpu.svg';
import { apiPath, Paged, useApi } from '../../../api';
import { Badge, Button, Card, Checkbox, Column, Empty, Fact, Facts, Loaded, Money, Page, SidePanel,
  Table } from '../../../design';
import { compact, count, exactMoney, link, linkHere, setParams, useParam } from '../../../lib';
import { DeleteButton, EditorButton } from '../editor/buttons';
import { labelOf, wordsOf } from '../editor/schema';
import { HeldPrices } from './HeldPrices';
import { ReplacementPanel, Retirement } from './Replacement';
import { DAYS_IN_USE, useCatalog } from './useCatalog';

export interface Model {
  name: string;
  retired?: boolean;
  // An old name that has no retirement date.
  unlisted?: boolean;
  // Added by useCatalog().
  requests?: number;
  has_resource?: boolean;
  input_usd_per_mtok?: string;
  output_usd_per_mtok?: string;
  cache_read_usd_per_mtok?: string;
  unit?: string;
  usd_per_unit?: string;
  max_input_tokens?: number;
  max_output_tokens?: number;
  source?: string;
  date?: string;
  capabilities?: string[];
  profile?: { name: string; value: string }[];
}

const PRICES = [
  ['input_usd_per_mtok', 'Input'], ['output_usd_per_mtok', 'Output'], ['cache_read_usd_per_mtok', 'Cached'],
] as const;
const LIMITS = [['max_input_tokens', 'Context'], ['max_output_tokens', 'Max output']] as const;
const CAPABILITIES: Record<string, string> = {
  structured_output: 'JSON schema', prompt_cache: 'caching', web_search: 'search',
};

const sourceOf = ({ source }: Model): string => (source === 'model' ? 'custom' : source ?? 'no price');

const COLUMNS: Column<Model>[] = [
  { id: 'name', title: 'Model', width: 280, minWidth: 210, value: (m) => m.name },
  { id: 'provider', title: 'Provider', hidden: true, value: (m) => m.name.split('/')[0] },
  {
    id: 'state', title: 'Status', width: 84, value: (m) => (m.retired ? 'retired' : m.requests && 'in use'),
    cell: (m) => (m.retired ? <Badge state tone={m.requests ? 'bad' : 'neutral'}>retired</Badge>
      : m.requests && <Badge state tone="good">in use</Badge>),
  },
  { id: 'requests', title: 'Requests', numeric: true, value: (m) => m.requests, cell: (m) => count(m.requests) },
  ...PRICES.map(([field, title]): Column<Model> => ({
    id: title.toLowerCase(), title, exportTitle: `${title}, USD per million tokens`, numeric: true, width: 88,
    decimals: 3, value: (m) => m[field], cell: (m) => <Money value={m[field]} />,
  })),
  ...LIMITS.map(([field, title]): Column<Model> => ({
    id: field, title, numeric: true, width: 88, hidden: field === 'max_output_tokens',
    value: (m) => m[field], cell: (m) => compact(m[field]),
  })),
  {
    id: 'capabilities', title: 'Capabilities', width: 230, value: (m) => m.capabilities?.map(wordsOf).join(', '),
    cell: (m) => m.capabilities?.map((name) => (
      <Badge key={name} title={labelOf(name)}>{CAPABILITIES[name] ?? name}</Badge>)),
  },
  {
    id: 'source', title: 'Price source', width: 116, value: sourceOf,
    cell: (m) => (m.source === undefined ? <Badge state tone="warn">no price</Badge> : sourceOf(m)),
  },
];

const perMillion = (price?: string): string | undefined => price && `${exactMoney(price)} per million tokens`;

function ModelPanel({ model }: { model: Model }): JSX.Element {
  const { name } = model;
  const details = useApi<Paged<Model>>(apiPath(['prices'], { model: name }), { every: 0 });
  const known =
    [...PRICES, ...LIMITS].map(([field]) => [field, model[field]]).filter(([, value]) => value !== undefined);
  const actions = model.has_resource
    ? <><EditorButton kind="model" name={name} /><DeleteButton kind="model" name={name} /></>
    : (
      <EditorButton kind="model" initialName={name} initial={Object.fromEntries(known) as object}>
        Set a custom price
      </EditorButton>
    );
  const playground =
    !name.includes('*') && <Button href={link(['playground'], { model: name })}>Open in playground</Button>;
  return (
    <SidePanel title={name} actions={<>{playground}{actions}</>} onClose={() => setParams({ open: '' })}>
      <Retirement name={name} model={details.data?.items[0]} />
      <Card title="Prices and limits">
        <Facts items={[
          ...PRICES.map(([field, title]): Fact => [title, perMillion(model[field])]),
          ['Price', model.usd_per_unit && `${exactMoney(model.usd_per_unit)} per ${model.unit}`],
          ...LIMITS.map(([field, title]): Fact => [title, model[field] && `${count(model[field])} tokens`]),
          ['Price source', [sourceOf(model), model.date].filter(Boolean).join(', ')],
        ]} />
      </Card>
      <Card title="Profile" description="Which requests the gateway assumes that the model accepts.">
        <Loaded of={details}>{({ items: [found] }) => (found?.profile
          ? <Facts items={found.profile.map((each) => [labelOf(each.name), each.value.replaceAll(',', ', ')])} />
          : <p className="muted">Nothing is known about this model.</p>
        )}</Loaded>
      </Card>
    </SidePanel>
  );
}

export function Models(): JSX.Element {
  const catalog = useCatalog();
  const [showsRetired, search] = [useParam('retired') === 'true', useParam('q')];
  // A search for a name finds any model. One for a provider only narrows the list.
  const findsAll = showsRetired || !/^(provider=\S*)?$/.test(search);
  const isShown = (model: Model): boolean => findsAll || !(model.retired ?? model.unlisted) || model.requests !== undefined;
  const openName = useParam('open');
  const replaced = useParam('replace');
  const open = catalog.data?.items.find(({ name }) => name === openName);
  const empty = (
    <Empty icon={icon} title="No models yet">
      The models of a known vendor appear once you <a href={link(['providers'])}>add it as a provider</a>.
    </Empty>
  );
  return (
    <Page fill title="Models"
      description={`Prices are in USD per million tokens. Requests are those of the last ${DAYS_IN_USE} days.`}
      actions={(
        <>
          <Checkbox checked={showsRetired} onChange={(on) => setParams({ retired: on ? 'true' : '' })}>Show retired models</Checkbox>
          <EditorButton kind="model">Set a custom price</EditorButton>
        </>
      )}>
      <HeldPrices />
      <Loaded of={catalog}>{({ items }) => (
        <Table main fill label="Models" columns={COLUMNS} rows={items.filter(isShown)} rowKey={(m) => m.name} defaultSort="-requests"
          href={(m) => linkHere({ open: m.name })} selected={openName} empty={empty} />
      )}</Loaded>
      {open && <ModelPanel key={open.name} model={open} />}
      {!open && replaced && <ReplacementPanel key={replaced} name={replaced} />}
    </Page>
  );
}

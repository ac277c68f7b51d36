// The frames of screens: one resource with its actions, and a page with tabs.
import { ReactNode } from 'react';
import { Resource, useApi } from '../../api';
import { Loaded, Page, Tabs } from '../../design';
import { link, navigate, periodParams, useParam } from '../../lib';
import { DeleteButton, EditorButton } from './editor/buttons';
import { resourcePath } from './editor/requests';
import { withStatus } from './Status';
import { Warnings } from './Warnings';

export interface ResourcePageProps<S> {
  kind: string;
  name: string;
  parent: { title: string; path: string };
  status?(resource: Resource<S>): ReactNode;
  actions?(resource: Resource<S>): ReactNode;
  children(resource: Resource<S>): ReactNode;
}

export function ResourcePage<S>({ kind, name, parent, status, actions, children }: ResourcePageProps<S>): JSX.Element {
  const resource = useApi<Resource<S>>(withStatus(kind, resourcePath(kind, name)));
  const { data } = resource;
  const href = link([parent.path]);
  const buttons = data && (
    <>
      {actions?.(data)}
      {!data.read_only && <EditorButton kind={kind} name={name} />}
      {!data.read_only && <DeleteButton kind={kind} name={name} onDeleted={() => navigate(href)} />}
    </>
  );
  return (
    <Page title={name} parent={{ title: parent.title, href }} status={data && status?.(data)} actions={buttons}>
      {data && <Warnings kind={kind} name={name} />}
      <Loaded of={resource}>{children}</Loaded>
    </Page>
  );
}

export interface Tab { value: string; label: string; actions?: ReactNode; content: ReactNode }

export interface TabbedPageProps { title: string; path: string; description?: string; tabs: Tab[]; initial?: string }

export function TabbedPage({ title, path, description, tabs, initial }: TabbedPageProps): JSX.Element {
  const wanted = useParam('tab') || initial;
  const tab = tabs.find(({ value }) => value === wanted) ?? tabs[0];
  return (
    <Page title={title} description={description} actions={tab?.actions}>
      <Tabs label={title} options={tabs} value={tab?.value ?? ''}
        onChange={(next) => navigate(link([path], { ...periodParams(), tab: next }))} />
      <div key={tab?.value} className="stack">{tab?.content}</div>
    </Page>
  );
}

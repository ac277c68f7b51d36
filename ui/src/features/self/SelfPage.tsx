import { ReactNode } from 'react';
import { hasRole } from '../../api';
import { Loaded, Page, PageProps, Tabs } from '../../design';
import { link, navigate, usePlace } from '../../lib';
import { Self, useSelf } from './model';
import './self.css';

const TABS = [
  { value: 'me', label: 'Usage' },
  { value: 'my-requests', label: 'Requests' },
  { value: 'my-keys', label: 'Keys' },
  { value: 'my-models', label: 'Models' },
];

interface SelfPageProps extends Pick<PageProps, 'title' | 'description' | 'fill'> {
  actions?(self: Self): ReactNode;
  children(self: Self): ReactNode;
}

// The frame of the self-service screens. An admin's navigation has one entry for all of them, so they get tabs.
export function SelfPage({ actions, children, ...page }: SelfPageProps): JSX.Element {
  const self = useSelf();
  const [current = 'me'] = usePlace().path;
  return (
    <Page {...page} actions={self.data && actions?.(self.data)}>
      {!hasRole('self') && (
        <Tabs label="My usage" options={TABS} value={current} onChange={(to) => navigate(link([to]))} />
      )}
      <Loaded of={self}>{children}</Loaded>
    </Page>
  );
}

// The screen that the URL names.
import signpost from 'icons/signpost-split.svg';
import { ComponentType } from 'react';
import { Button, Empty, Loading, Page } from '../design';
import { createDownload, link, useDownload } from '../lib';
import { PageName, Screen, View } from './screen';

export const pages = createDownload(() => import('./pages'));

function Downloaded({ view, props }: { view: PageName; props: object }): JSX.Element {
  const { module, failure } = useDownload(pages);
  if (failure) throw new Error(failure);
  const Component = module?.[view] as ComponentType | undefined;
  return Component ? <Component {...props} /> : <Loading />;
}

function show<Props extends object>(Shown: View<Props>, props: Props): JSX.Element {
  return typeof Shown === 'string' ? <Downloaded view={Shown} props={props} /> : <Shown {...props} />;
}

export function Content({ screen, name }: { screen?: Screen; name?: string }): JSX.Element {
  if (screen && name === undefined) return show(screen.List, {});
  if (screen?.Detail && name !== undefined) return show(screen.Detail, { name });
  return (
    <Page title="Page not found">
      <Empty icon={signpost} title="This page does not exist, or your role cannot view it"
        action={<Button href={link([])}>Go to the start page</Button>} />
    </Page>
  );
}

import { Component, ReactNode } from 'react';
import { messageOf } from '../api';
import { Button, Notice, Page } from '../design';

// Keeps the navigation usable if a screen fails to render.
export class ErrorBoundary extends Component<{ children: ReactNode }, { message?: string }> {
  override state: { message?: string } = {};

  static getDerivedStateFromError(error: unknown): { message: string } {
    return { message: messageOf(error) };
  }

  override render(): ReactNode {
    if (this.state.message === undefined) return this.props.children;
    return (
      <Page title="This screen could not be shown">
        <Notice tone="bad" action={<Button small onClick={() => location.reload()}>Reload</Button>}>
          {this.state.message}
        </Notice>
      </Page>
    );
  }
}

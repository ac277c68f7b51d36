import { useApi } from '../../api';
import { Code } from '../../design';
import { reachable } from './code';

// Shows how to point an OpenTelemetry SDK at the gateway.
export function TracingSnippet(): JSX.Element | null {
  const gateway = useApi<{ url: string }>('gateway', { every: 0 }).data;
  if (!gateway) return null;
  const lines = [
    `export OTEL_EXPORTER_OTLP_ENDPOINT=${reachable(gateway.url, location.hostname)}`,
    'export OTEL_EXPORTER_OTLP_HEADERS="Authorization=Bearer%20$QUORATE_KEY"',
  ];
  return <Code label="OpenTelemetry settings" text={lines.join('\n')} />;
}

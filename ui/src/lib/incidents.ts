// A provider's incident. Its `description` has no times, because pages show those in the viewer's zone.
export interface Incident {
  incident: string;
  provider: string;
  state: 'open' | 'recovering' | 'closed';
  since: string;
  until?: string;
  reason?: string;
  description: string;
}

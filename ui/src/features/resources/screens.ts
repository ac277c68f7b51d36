import bell from 'icons/bell.svg';
import cpu from 'icons/cpu.svg';
import gear from 'icons/gear.svg';
import network from 'icons/hdd-network.svg';
import journal from 'icons/journal-text.svg';
import key from 'icons/key.svg';
import people from 'icons/people.svg';
import badge from 'icons/person-badge.svg';
import plug from 'icons/plug.svg';
import shield from 'icons/shield-check.svg';
import signpost from 'icons/signpost-2.svg';
import tags from 'icons/tags.svg';
import tools from 'icons/tools.svg';
import { CLUSTER_ROLES, MANAGEMENT_ROLES, Screen } from '../../app/screen';
import './resources.css';

const common = { roles: CLUSTER_ROLES } as const;

export const screens: Screen[] = [
  {
    ...common, path: 'providers', title: 'Providers', icon: plug, List: 'Providers', Detail: 'ProviderDetail',
    searchable: 'providers',
  },
  { ...common, path: 'models', title: 'Models', icon: cpu, List: 'Models', searchable: 'prices' },
  {
    ...common, path: 'routes', title: 'Routes', icon: signpost, List: 'Routes', Detail: 'RouteDetail',
    searchable: 'routes',
  },
  { roles: ['team', 'developer'], path: 'routes', title: 'Routes', icon: signpost, List: 'TeamRoutes', Detail: 'TeamRoute' },
  {
    ...common, path: 'guardrails', title: 'Guardrails', icon: shield, List: 'Guardrails', Detail: 'GuardrailDetail',
    searchable: 'guardrails',
  },
  {
    ...common, path: 'mcp', title: 'MCP servers', icon: tools, List: 'McpServers', Detail: 'McpServerDetail',
    searchable: 'mcp_servers',
  },
  {
    roles: MANAGEMENT_ROLES, path: 'teams', title: 'Teams and keys', icon: people, List: 'Teams',
    Detail: 'TeamDetail', searchable: 'teams',
  },
  { roles: MANAGEMENT_ROLES, path: 'keys', title: 'Keys', icon: key, List: 'Keys', Detail: 'KeyPage', searchable: 'keys' },
  { ...common, path: 'rate-cards', title: 'Rate cards', icon: tags, List: 'RateCards', searchable: 'ratecards' },
  { roles: MANAGEMENT_ROLES, path: 'alerts', title: 'Alerts', icon: bell, List: 'Alerts', searchable: 'alerts' },
  { ...common, path: 'cluster', title: 'Cluster', icon: network, List: 'Cluster' },
  { ...common, path: 'audit', title: 'Audit log', icon: journal, List: 'Audit' },
  { ...common, path: 'settings', title: 'Settings', icon: gear, List: 'Settings' },
  { roles: CLUSTER_ROLES, path: 'tokens', title: 'Admin tokens', icon: badge, List: 'Tokens' },
];

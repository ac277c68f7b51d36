// All screens but the overview. They are a separate download, so that the first view does not wait for them.
import '../main'; // This keeps the first download in one file. See ui/bundle.

export { BudgetScreen } from '../features/budgets/BudgetScreen';
export { BudgetsScreen } from '../features/budgets/BudgetsScreen';
export { LimitsScreen } from '../features/budgets/LimitsScreen';
export { CompareScreen } from '../features/compare/CompareScreen';
export { DatasetList } from '../features/evaluation/datasets/DatasetList';
export { DatasetPage } from '../features/evaluation/datasets/DatasetPage';
export { ExperimentList, ExperimentPage } from '../features/evaluation/datasets/ExperimentPage';
export { QueueList } from '../features/evaluation/review/QueueList';
export { QueuePage } from '../features/evaluation/review/QueuePage';
export { ScoresPage } from '../features/evaluation/scores/ScoresPage';
export { MissesScreen } from '../features/misses/MissesScreen';
export { Opener as Playground } from '../features/playground/Opener';
export { PromptList } from '../features/prompts/PromptList';
export { PromptPage } from '../features/prompts/PromptPage';
export { GuardrailDetail, Guardrails } from '../features/resources/gateway/Guardrails';
export { McpServerDetail, McpServers } from '../features/resources/gateway/McpServers';
export { Models } from '../features/resources/gateway/Models';
export { ProviderDetail, Providers } from '../features/resources/gateway/Providers';
export { RouteDetail, Routes } from '../features/resources/gateway/Routes';
export { Alerts } from '../features/resources/manage/Alerts';
export { Audit } from '../features/resources/manage/Audit';
export { Cluster } from '../features/resources/manage/Cluster';
export { Settings, TokensTab as Tokens } from '../features/resources/manage/Settings';
export { KeysTab as Keys, TeamDetail, Teams } from '../features/resources/manage/Teams';
export { RunPage } from '../features/runs/RunPage';
export { Runs } from '../features/runs/Runs';
export { Home as OwnHome } from '../features/self/Home';
export { Keys as OwnKeys } from '../features/self/Keys';
export { Models as OwnModels } from '../features/self/Models';
export { Requests as OwnRequests } from '../features/self/Requests';
export { Setup } from '../features/setup/Setup';
export { RequestPage, Requests } from '../features/traces/requests';
export { SessionPage, Sessions } from '../features/traces/sessions';
export { TracePage, Traces } from '../features/traces/traces';
export { UserPage, Users } from '../features/traces/users';
export { UsageScreen } from '../features/usage/UsageScreen';

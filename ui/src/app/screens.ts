// All screens, in the order in which the search offers them.
import { hasRole } from '../api';
import { screens as budgets } from '../features/budgets/screens';
import { screens as compare } from '../features/compare/screens';
import { screens as evaluation } from '../features/evaluation/screens';
import { screens as overview } from '../features/overview/screens';
import { screens as playground } from '../features/playground/screens';
import { screens as prompts } from '../features/prompts/screens';
import { screens as resources } from '../features/resources/screens';
import { screens as runs } from '../features/runs/screens';
import { screens as savings } from '../features/savings/screens';
import { screens as self } from '../features/self/screens';
import { screens as setup } from '../features/setup/screens';
import { screens as traces } from '../features/traces/screens';
import { screens as usage } from '../features/usage/screens';
import { Screen } from './screen';

const SCREENS = [
  overview, self, traces, runs, compare, usage, savings, budgets, playground, prompts, evaluation, resources, setup,
].flat();

// The first of them is the role's start page.
export const allowedScreens = (): Screen[] =>
  SCREENS.filter((screen) => hasRole(...screen.roles) && (screen.when?.() ?? true));

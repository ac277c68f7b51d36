// The design system comes first, so that the features' style sheets can override it.
import './design';
import { createRoot } from 'react-dom/client';
import { App } from './app/App';
import { restoreLogin } from './features/login/restore';

const root = createRoot(document.body.appendChild(document.createElement('div')));
void restoreLogin().then(() => root.render(<App />));

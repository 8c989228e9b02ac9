import { render } from 'preact';
import { App } from './app.tsx';
import { guardPresses } from './presses.ts';

guardPresses();
render(<App />, document.body);

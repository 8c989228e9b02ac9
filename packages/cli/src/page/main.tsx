import { render } from 'preact';
import { App } from './app.tsx';
import { keepFocus } from './place.ts';
import { guardPresses } from './presses.ts';

guardPresses();
keepFocus();
render(<App />, document.body);

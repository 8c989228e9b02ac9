// The page's advice names the page's buttons, where the command's advice names a command.

import type { ComponentChildren, VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { Propose } from './changes.tsx';

const advice = {
  'failed-row': 'Fix the cause, then press Retry. Or press Discard to give the event up.',
  'dead-letter': 'Fix the cause, then press Replay. Or press Discard to give the event up.',
  skip: 'Or press Skip to give the event up.',
  'skip-with-calls':
    'Or press Skip to give the event up. That undoes no call, so check those with their provider first.',
  'failed-rows': 'Fix the cause that each row shows below, then press Retry. Or press Discard to give its event up.',
  'dead-letters': 'Fix the cause that each shows below, then press Replay. Or press Discard to give it up.',
  'waiting-key': 'Remove the cause, and each key goes on by itself. Or press Skip beside the key to give its event up.',
  calls: 'Ask the provider about each call key, and book or undo any effect. Then press Forget beside the call.',
  crash: 'Look for a lack of memory or a process.exit in the handler. Or show the event, and press Skip to give it up.',
};

export function Advice({ about }: { readonly about: keyof typeof advice }): VNode {
  const isReadOnly = useContext(Propose) === null;
  return (
    <>
      {advice[about]}
      {isReadOnly && ' The buttons work once "sendonce ui" runs with --allow-changes.'}
    </>
  );
}

export function NextStep({ children }: { readonly children: ComponentChildren }): VNode {
  return (
    <p class="next">
      <strong>What to do:</strong> {children}
    </p>
  );
}

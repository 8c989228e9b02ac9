import type { RefObject, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type Result, ResultLine, useChanger } from './dev.tsx';
import { visible } from './text.tsx';

/** An empty `type` leaves it to the value, and an empty `key` to the definition. */
export interface Draft {
  readonly type: string;
  readonly key: string;
  readonly value: string;
}

interface SendFormProps {
  readonly topic: string;
  /** Absent if the topic has no definition. */
  readonly types: readonly string[] | undefined;
  readonly draft: Draft;
  readonly valueField: RefObject<HTMLTextAreaElement | null>;
  onEdit(draft: Draft): void;
}

export function SendForm({ topic, types, draft, valueField, onEdit }: SendFormProps): VNode {
  const [result, setResult] = useState<Result | null>(null);
  const changer = useChanger(setResult);
  const edit = (name: keyof Draft) => (event: Event) =>
    onEdit({ ...draft, [name]: (event.currentTarget as HTMLInputElement).value });
  const submit = (event: Event): void => {
    event.preventDefault();
    changer.make('send', types ? { topic, type: draft.type } : { topic, key: draft.key }, draft.value);
  };
  return (
    <form class="send" aria-label="Send an event" onSubmit={submit}>
      <textarea
        ref={valueField}
        aria-label="Value"
        placeholder="The event, as JSON"
        rows={3}
        autocapitalize="off"
        spellcheck={false}
        value={draft.value}
        onInput={edit('value')}
      />
      <div class="options">
        {types ? (
          <select aria-label="Type" value={draft.type} onChange={edit('type')}>
            <option value="">Type from the value</option>
            {types.map((type) => (
              <option key={type} value={type}>
                {visible(type, 100)}
              </option>
            ))}
          </select>
        ) : (
          <input
            type="text"
            aria-label="Record key"
            placeholder="Record key"
            autocapitalize="off"
            value={draft.key}
            onInput={edit('key')}
          />
        )}
        <button type="submit" class="primary" aria-disabled={changer.isBusy}>
          Send event
        </button>
        {!types && <p class="muted">To validate it, start "sendonce dev" with the topic’s definition in --config.</p>}
      </div>
      <ResultLine result={result} />
    </form>
  );
}

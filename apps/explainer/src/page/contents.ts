import type { Chapter } from '../chapters/index.ts';
import type { Line } from '../film/film.ts';
import { addressOf, type Route } from './address.ts';
import { Sheet } from './sheet.ts';

function link(text: string, address: string, isHere = false): HTMLLIElement {
  const item = document.createElement('li');
  const anchor = document.createElement('a');
  anchor.textContent = text;
  anchor.href = address;
  if (isHere) anchor.setAttribute('aria-current', 'true');
  item.append(anchor);
  return item;
}

/** Every chapter, and the story of the present one in words: each sentence leads to its moment. */
export class Contents {
  readonly #sheet: Sheet;
  readonly #chapters: readonly Chapter[];

  constructor(dialog: HTMLDialogElement, chapters: readonly Chapter[]) {
    this.#sheet = new Sheet(dialog);
    this.#chapters = chapters;
    this.#sheet.content.addEventListener('click', ({ target }) => {
      if (target instanceof HTMLAnchorElement) this.#sheet.close();
    });
  }

  get isOpen(): boolean {
    return this.#sheet.isOpen;
  }

  /** @param here With what the visitor broke: its sentences describe that. */
  open(here: Route, lines: readonly Line[]): void {
    const list = document.createElement('ol');
    for (const { scenes } of this.#chapters) {
      const parts = scenes.map((scene) => {
        const isHere = scene === here.scene;
        const part = link(scene.title, `#${scene.id}`, isHere);
        if (isHere) {
          const words = document.createElement('ul');
          words.append(...lines.map(({ say }, moment) => link(say, addressOf({ ...here, moment }))));
          part.append(words);
        }
        return part;
      });
      // A chapter has one number, however many parts.
      for (const part of parts.slice(1)) part.className = 'part';
      list.append(...parts);
    }
    this.#sheet.content.replaceChildren(list);
    this.#sheet.open();
  }
}

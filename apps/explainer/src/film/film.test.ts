import { describe, expect, it } from 'vitest';
import { chapters } from '../chapters/index.ts';
import { landMs } from '../stage/painting.ts';
import { play } from '../story/play.ts';
import type { Fault } from '../story/story.ts';
import { EventFinder } from './event-finder.ts';
import { filmMsAt, filmOf, lineAt, readingMs, storyMsAt } from './film.ts';
import { narrate } from './narrate.ts';
import { narrateChanges } from './narrate-changes.ts';

const scenes = chapters.flatMap((chapter) => chapter.scenes);

describe.each(scenes)('the film “$title”', ({ story, lines, pace }) => {
  it('says what happens, in the order in which it happens, and leaves time to read it', async () => {
    const trace = await play(story);
    const film = filmOf(trace, lines(new EventFinder(trace)), pace);
    const times = film.lines.map(({ atMs }) => atMs);
    expect(times).toEqual(times.toSorted((one, other) => one - other));
    for (const [index, { say, forMs }] of film.lines.entries()) {
      const shownMs = (film.startsMs[index + 1] ?? film.lengthMs) - film.startsMs[index]!;
      expect(shownMs, say).toBeGreaterThanOrEqual((forMs ?? readingMs(say)) - 1);
      expect(lineAt(film, film.startsMs[index]!)).toBe(index);
    }
  });

  it('resolves what it asks with its next sentence, and as it happened', async () => {
    const trace = await play(story);
    const written = lines(new EventFinder(trace));
    for (const [index, { guess }] of written.entries()) {
      if (guess === undefined) continue;
      expect(written[index + 1]?.atMs).toBe(guess.atMs);
      expect(guess.times).toBe(trace.ledger.at(-1)!.now.tooMuch > 0 ? 2 : 1);
    }
  });
});

describe('a film', () => {
  it('finds a time of its story again', async () => {
    const trace = await play(scenes[0]!.story);
    const film = filmOf(trace, scenes[0]!.lines(new EventFinder(trace)));
    for (let storyMs = 0; storyMs <= trace.lengthMs; storyMs += 250) {
      expect(storyMsAt(film, filmMsAt(film, storyMs))).toBeCloseTo(storyMs, 3);
    }
  });

  it('is slow enough to catch a reply, where the visitor may drop it', async () => {
    const { story, lines, pace } = scenes[1]!;
    const trace = await play(story);
    const film = filmOf(trace, lines(new EventFinder(trace)), pace, true);
    for (const { kind, leavesMs, arrivesMs } of trace.flights) {
      if (kind === 'reply')
        expect(filmMsAt(film, arrivesMs) - filmMsAt(film, leavesMs + landMs)).toBeGreaterThan(2_500);
    }
  });

  it('lasts nine seconds, where it is the opening', async () => {
    const trace = await play(scenes[0]!.story);
    expect(filmOf(trace, scenes[0]!.lines(new EventFinder(trace))).lengthMs).toBeCloseTo(9_000, 3);
  });
});

describe('the narrator', () => {
  const story = scenes[1]!.story;
  const captionsAfterLostReply = async (numbers: boolean) => {
    const trace = await play({ ...story, numbers, faults: [{ what: 'lose-reply', nth: 1, atMs: 1_800 }] });
    return narrate(trace, 0);
  };

  it('says why a payment is taken once, or twice, and lets the visitor guess before', async () => {
    const [withNumbers, without] = [await captionsAfterLostReply(true), await captionsAfterLostReply(false)];
    expect(withNumbers.map(({ say }) => say)).toEqual([
      'The acknowledgement is lost. Was the payment stored? The service can’t know.',
      'No acknowledgement. So the service sends the same payment again.',
      'The broker knows sequence number 3, and does not store it again: paid once.',
    ]);
    expect(without.map(({ say }) => say).slice(0, 3)).toEqual([
      'The acknowledgement is lost. Was the payment stored? The service can’t know.',
      'No acknowledgement. So the service sends the same payment again.',
      'Stored again: nobody can tell. The customer pays twice.',
    ]);
    expect([withNumbers, without].map((lines) => lines[1]?.guess?.times)).toEqual([1, 2]);
  });

  it('says that it is the new leader who knows a number', async () => {
    const trace = await play({ ...story, faults: [{ what: 'kill-broker', brokerId: 1, atMs: 1_650 }] });
    expect(narrate(trace, 0).map(({ say }) => say)).toContainEqual(
      expect.stringContaining('new leader knows sequence number 3'),
    );
  });

  it('counts on when the second response is lost, too, and asks only what is “once” or “twice”', async () => {
    const faults = [1, 2].map((nth) => ({ what: 'lose-reply', nth, atMs: 0 }) as const);
    const captionsWith = async (numbers: boolean) => narrate(await play({ ...story, numbers, faults }), 0);
    const without = await captionsWith(false);
    expect(without.map(({ say }) => say).filter((say) => say.startsWith('Stored again'))).toEqual([
      'Stored again: nobody can tell. The customer pays twice.',
      'Stored again: nobody can tell. The customer pays three times.',
    ]);
    expect(without.flatMap(({ guess }) => guess?.times ?? [])).toEqual([2]);
    expect((await captionsWith(true)).flatMap(({ guess }) => guess?.times ?? [])).toEqual([1, 1]);
  });
});

describe('what a visitor changed', () => {
  it('leads from one fault to the next: a lost reply, a dead leader, and both without numbers', async () => {
    const { story } = scenes[1]!;
    const reply = { what: 'lose-reply', nth: 1, atMs: 1_800 } as const;
    const leader = { what: 'kill-broker', brokerId: 1, atMs: 9_000 } as const;
    const lastWords = async (faults: readonly Fault[], numbers = true) =>
      narrateChanges(await play({ ...story, faults, numbers }), { faults, numbers, hasSwitch: true }).at(-1)?.say;
    expect(await lastWords([])).toContain('tap a green tick');
    expect(await lastWords([leader])).toContain('tap a green tick');
    expect(await lastWords([reply])).toContain('kill the leader');
    expect(await lastWords([reply, leader])).toContain('switch the sequence numbers off');
    expect(await lastWords([reply, leader], false)).toContain('switch the sequence numbers on');
  });

  it.each([true, false])('has a sentence at any time, with numbers: %s', async (numbers) => {
    const { story } = scenes[1]!;
    for (const faults of [[], [{ what: 'lose-reply', nth: 2, atMs: 4_500 } as const]]) {
      const trace = await play({ ...story, numbers, faults });
      const film = filmOf(trace, narrateChanges(trace, { faults, numbers, hasSwitch: true }));
      for (let ms = 0; ms <= film.lengthMs; ms += 100) expect(film.lines[lineAt(film, ms)]?.say).toBeTruthy();
    }
  });
});

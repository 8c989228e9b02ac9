import type { DefaultTheme } from 'vitepress';

/**
 * The search favours sections that match many of a query's words. In a question, most words say nothing about its subject, so the
 * longest lists would win. Such words are therefore not indexed, and the pages that explain come before those that list.
 * A code such as BUFFER_FULL is also indexed whole, as the only kind of term in capitals, and leads to its own entry.
 *
 * VitePress sends these functions to the browser as text, so they can use nothing outside themselves.
 */
export const searchOptions: DefaultTheme.LocalSearchOptions = {
  miniSearch: {
    options: {
      tokenize: (text) => [
        ...(text.match(/\b([A-Za-z]+(_[A-Za-z]+)+|[A-Z]{4,})\b/g) ?? []).map((code) => code.toUpperCase()),
        ...text.toLowerCase().split(/[\n\r\p{Z}\p{P}]+/u),
      ],
      processTerm: (word) => {
        const filler =
          'a an and are at be by can do does for from get happens how i if in is it like make me must my need of on or our should that the there to use we what when where which why with work you';
        if (filler.split(' ').includes(word)) return null;
        // "Retry", "retries" and "retrying" become one term, as do "schedule" and "scheduled".
        return word.replace(/(?<=...)ie[sd]$/, 'y').replace(/(?<=...)(ing|ed|es|e|(?<!s)s)$/, '');
      },
    },
    searchOptions: {
      // Only the last word can be unfinished, and a short word with one other letter is another word.
      prefix: (_term, index, terms) => index === terms.length - 1,
      fuzzy: (term) => (term.length > 4 && !/^[A-Z]/.test(term) ? 0.2 : false),
      boost: { title: 3, titles: 2, text: 2 },
      // These stems stand in so many headings that they would outweigh the subject of "read Avro messages".
      boostTerm: (term) =>
        /^(event|messag|consumer|handler|kafka|sendonc|servic|read|run|send|keep|set|up)$/.test(term) ? 0.3 : 1,
      boostDocument: (id, term) => {
        if (/^[A-Z]/.test(term) && id.endsWith(`/errors.html#${term.toLowerCase()}`)) return 30;
        // A search for "error codes" asks for the list itself.
        if (term === 'cod' && id.endsWith('/errors.html#errors-and-warnings')) return 5;
        if (/\/internals\/|\/reference\/(limits|events|protocol)\./.test(id)) return 0.3;
        if (/(options|client|errors|cli|metrics)\.html/.test(id)) return 0.6;
        return id.includes('/guide/') ? 1.3 : 1;
      },
    },
  },
};

import type { DefaultTheme } from 'vitepress';

/**
 * The search favours sections that match many of a query's words. In a question, most words say nothing about its subject, so the
 * longest lists would win. Such words are therefore not indexed, and the pages that explain come before those that list.
 *
 * VitePress sends these functions to the browser as text, so they can use nothing outside themselves.
 */
export const searchOptions: DefaultTheme.LocalSearchOptions = {
  miniSearch: {
    options: {
      processTerm: (term) => {
        const word = term.toLowerCase();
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
      fuzzy: (term) => (term.length > 4 ? 0.2 : false),
      boostDocument: (id) => {
        if (id.includes('/guide/')) return 2;
        return /\/internals\/|\/reference\/(limits|events|protocol)\./.test(id) ? 0.3 : 1;
      },
    },
  },
};

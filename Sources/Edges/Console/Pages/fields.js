// Labelled form controls, for dialogs and for the search form.

import { h } from './dom.js';
import { visible, visibleLines } from './visible.js';

/** An input, a select if it has `options` (values, or pairs of a value and a text), or a text area if it `isLong`. */
export function field({ label, hint, ...rest }) {
  const id = `field-${rest.name}`;
  return h('div', { class: 'field', key: rest.name },
    h('label', { for: id }, label),
    control({ id, 'aria-describedby': hint && `${id}-hint`, ...rest }),
    hiddenCharacters(rest),
    hint && h('small', { id: `${id}-hint`, class: 'aside' }, hint));
}

/** A control holds its text unescaped, so a note shows what is hidden in it. */
function hiddenCharacters({ value, initial, isLong }) {
  const text = String(value ?? initial ?? '');
  const found = isLong ? text.split(/\r?\n/).find((line) => visibleLines(line) !== line) : visible(text) !== text && text;
  return found ? h('p', { class: 'aside' }, 'This field was filled in with hidden characters: ', h('code', null, found)) : null;
}

function control({ options, isLong, initial, ...attributes }) {
  if (options) {
    const pairs = options.map((option) => (Array.isArray(option) ? option : [option, option]));
    return h('select', attributes, pairs.map(([value, text]) => h('option', { value }, text)));
  }
  const common = { spellcheck: 'false', autocomplete: 'off', autocapitalize: 'none', ...attributes };
  return isLong ? h('textarea', { rows: 5, ...common }, initial) : h('input', { required: true, ...common });
}

/** Attributes for an offset. It stays text, because JavaScript rounds large integers. */
export const wholeNumber = { inputmode: 'numeric', pattern: '\\d+', title: 'a whole number' };

/** The value of a `datetime-local` input: local time without a zone. Empty for an invalid time. */
export function localTime(milliseconds) {
  const shifted = new Date(milliseconds - new Date(milliseconds).getTimezoneOffset() * 60_000);
  return shifted.toJSON()?.slice(0, 19) ?? '';
}

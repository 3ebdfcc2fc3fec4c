// Where one is in the console, and all that can be chosen there, stands in the address's fragment: `#/partitions?find=orders`.
// So a link shows somebody else the same.

/** The address of a place: `place('topics', name)`; what is chosen there comes last, as an object. */
export function place(...parts) {
  const choices = typeof parts.at(-1) === 'object' ? parts.pop() : {};
  const query = new URLSearchParams(Object.entries(choices).filter(([, value]) => value !== null && value !== ''));
  return `#/${parts.map(encodeURIComponent).join('/')}${query.size ? `?${query}` : ''}`;
}

/** `{ parts, choices }` of the current address. */
export function here() {
  const [path, query] = location.hash.replace(/^#\/?/, '').split('?');
  const parts = path.split('/').filter(Boolean).map(decoded);
  return { parts, choices: Object.fromEntries(new URLSearchParams(query)) };
}

/** What is asked of a node, behind the `?`. Only forms write a space as `+`. */
export const question = (choices) => String(new URLSearchParams(choices)).replaceAll('+', '%20');

function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Chooses something at the current place. The way back leads to the place before, not to each choice. */
export function choose(choices) {
  const now = here();
  history.replaceState(null, '', place(...now.parts, { ...now.choices, ...choices }));
  redraw();
}

/** Draws the page again, also for state that the address does not hold. */
export const redraw = () => dispatchEvent(new Event('choice'));

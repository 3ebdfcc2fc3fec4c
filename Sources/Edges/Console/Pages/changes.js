// What changes the cluster: each asks first, and says what will happen.

import { h, render } from './dom.js';
import { field } from './fields.js';
import { change } from './live.js';

const dialog = document.getElementById('dialog');
const notice = document.getElementById('notice');
const NOTICE_TIME = 6000;
/** The state of the open dialog. A late response for an earlier one must not change it. */
let current = null;
let noticeTimer;

// A question belongs to its page.
addEventListener('hashchange', () => dialog.close());
// No password stays in the page.
dialog.addEventListener('close', () => dialog.open || render(dialog));

/**
 * A button that opens its question. `fields` are those of a form, or a function of its values that returns them. The values are sent to
 * `path`, unless `body` makes something else of them. `done` is called afterwards.
 *
 * With an `action` instead of a `path`, the node's preview comes first, with what `warning` returns for the body. `confirmation` is a topic
 * name that the user must then type. In a table, the button shows `short`, and `subject` names its row.
 */
export const button = (live, question) => h('button', {
  key: question.name, class: question.isDangerous && 'dangerous',
  'aria-label': question.subject && `${question.short} ${question.subject}`,
  onclick: () => open(live, question),
}, `${question.short ?? question.name}…`);

function open(live, question) {
  current = { live, question, values: {}, preview: null };
  announce(null);
  render(dialog);
  dialog.showModal();
  update(current, {});
  focus('input, select, textarea, button');
  if (question.action && !question.fields) requestPreview(current);
}

const focus = (selector) => dialog.querySelector(selector).focus();

/** Returns whether the dialog is still open. */
function update(state, changes) {
  Object.assign(state, changes);
  const isOpen = state === current && dialog.open;
  if (isOpen) render(dialog, form(state));
  return isOpen;
}

function form(state) {
  const { question, values, preview, refusal, isBusy } = state;
  const { name, text, fields = [], action } = question;
  const isFinal = !action || preview;
  const isDangerous = isFinal && (question.isDangerous || preview?.destructive);
  const onsubmit = (event) => {
    event.preventDefault();
    if (state.isBusy) return;
    if (!preview) state.values = read(event.target);
    (isFinal ? apply : requestPreview)(state);
  };
  const back = () => {
    update(state, { preview: null, refusal: null });
    focus('input, select');
  };
  return h('form', { onsubmit },
    h('h2', { id: 'dialog-title' }, name),
    h('fieldset', {
      hidden: Boolean(preview), disabled: Boolean(preview),
      onchange: ({ target }) => target.matches('select') && update(state, { values: read(target.form) }),
    }, text && h('p', null, text), (Array.isArray(fields) ? fields : fields(values)).filter(Boolean).map(field)),
    preview && effects(preview, question.warning?.(state.previewed), question.confirmation),
    h('p', { role: 'alert', class: 'refusal' }, refusal),
    h('div', { class: 'answers' },
      h('span', { role: 'status', class: 'waiting' }, isBusy && (isFinal ? 'Applying…' : 'Checking the effect…')),
      h('button', { type: 'button', onclick: () => dialog.close() }, isBusy && isFinal ? 'Close' : 'Cancel'),
      preview && question.fields && h('button', { type: 'button', key: 'back', disabled: isBusy, onclick: back }, 'Back'),
      h('button', {
        class: isDangerous ? 'dangerous' : 'main', 'aria-disabled': isBusy && 'true',
        // A double click on Preview must not confirm.
        onclick: (event) => { if (event.detail > 1) event.preventDefault(); },
      }, isFinal ? name : 'Preview')));
}

const effects = (preview, warning, confirmation) => h('div', { key: 'preview' },
  h('div', { class: 'effects', role: 'group', 'aria-label': 'Effects', tabindex: -1 },
    warning && h('p', { class: 'trouble' }, warning),
    preview.effects.map((effect) => h('p', null, effect)),
    preview.details.length > 0 && h('pre', { tabindex: 0 }, preview.details.join('\n'))),
  confirmation && field({
    name: 'confirmation', label: 'Type the topic name to confirm', pattern: confirmation.replaceAll('.', '\\.'), title: confirmation,
  }));

function read({ elements }) {
  const inputs = [...elements].filter((input) => input.name);
  return Object.fromEntries(inputs.map(({ name, type, value }) => [name, type === 'number' && value ? Number(value) : value]));
}

const bodyOf = ({ question, values }) => (question.body ? question.body(values) : values);

async function requestPreview(state) {
  update(state, { isBusy: true, refusal: null });
  try {
    const body = bodyOf(state);
    const preview = await change(`/api/preview/${state.question.action}`, body);
    // The focus leaves the button, so that a second Enter does not confirm.
    if (update(state, { isBusy: false, preview, previewed: { ...body, ...preview.pinned } })) focus('.effects');
  } catch (error) {
    update(state, { isBusy: false, refusal: error.isLost ? 'No connection to the node. Nothing was changed.' : error.message });
  }
}

async function apply(state) {
  const { name, action, path = `/api/${action}`, done } = state.question;
  update(state, { isBusy: true, refusal: null });
  try {
    await change(path, state.previewed ?? bodyOf(state));
  } catch (error) {
    const refusal = error.isLost ? 'The connection was lost. Check whether the change was made before you repeat it.' : error.message;
    if (!update(state, { isBusy: false, refusal })) announce(`${name} failed: ${refusal}`, 10 * NOTICE_TIME);
    return;
  }
  if (update(state, { isBusy: false })) {
    dialog.close();
    done?.();
  }
  announce(`${name}: done.`);
  state.live.refresh();
  // A broker can learn of the change a moment after the controller.
  setTimeout(() => state.live.refresh(), 500);
}

function announce(text, time = NOTICE_TIME) {
  clearTimeout(noticeTimer);
  render(notice, text && h('p', null, text));
  noticeTimer = setTimeout(() => render(notice), time);
}

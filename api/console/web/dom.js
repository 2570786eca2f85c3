// Elements are created only here. Text is always a text node: nothing from a user is ever parsed as markup.

/** @typedef {Node | string | number | null | undefined | false | Child[]} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => void)>} Props */

/**
 * Creates an element. Functions are listeners (onclick); true sets an attribute and false omits it.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Props | null} [props]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, props, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(props ?? {})) {
    if (typeof value === 'function') {
      element.addEventListener(name.slice(2), value);
    } else if (name === 'value' && 'value' in element) {
      Object.assign(element, { value: value ?? '' });
    } else if (value === true) {
      element.setAttribute(name, '');
    } else if (value !== false && value !== null && value !== undefined) {
      element.setAttribute(name, String(value));
    }
  }
  append(element, children);
  return element;
}

/**
 * @param {Node} parent
 * @param {Child[]} children
 */
function append(parent, children) {
  for (const child of children) {
    if (Array.isArray(child)) append(parent, child);
    else if (child instanceof Node) parent.appendChild(child);
    else if (child !== null && child !== undefined && child !== false) parent.appendChild(document.createTextNode(String(child)));
  }
}

/**
 * Replaces the content of an element.
 * @param {Element} element
 * @param {...Child} children
 */
export function fill(element, ...children) {
  element.replaceChildren();
  append(element, children);
}

/**
 * A text that a user has chosen. It is isolated, so that its writing direction does not affect the text around it.
 * @param {string} value
 */
export const own = (value) => h('bdi', null, value);

const shapes = {
  home: 'M4 4h7v9H4Zm9 0h7v5h-7ZM4 15h7v5H4Zm9-4h7v9h-7Z',
  search: 'M10 3a7 7 0 1 0 4.2 12.6l5.1 5.1 1.4-1.4-5.1-5.1A7 7 0 0 0 10 3Zm0 2a5 5 0 1 1 0 10 5 5 0 0 1 0-10Z',
  key: 'M8 11a4 4 0 1 1 3.9-5H21v4h-3v3h-4v-3h-2.1A4 4 0 0 1 8 11Zm0-2.6a1.4 1.4 0 1 0 0-2.8 1.4 1.4 0 0 0 0 2.8Z',
  clock: 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18Zm1 4v4.6l3.3 1.9-1 1.7L11 12.7V7Z',
  people: 'M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7Zm7.5 0a2.8 2.8 0 1 0 0-5.6 2.8 2.8 0 0 0 0 5.6ZM2 19c0-3.5 3-6 7-6s7 2.5 7 6v1H2Zm15.800 1H22v-1.200c0-2.900-2.300-5-5.5-5-.5 0-1 .1-1.5.2 1.8 1.200 2.8 3 2.8 5Z',
  list: 'M4 5h2v2H4Zm4 0h12v2H8ZM4 11h2v2H4Zm4 0h12v2H8ZM4 17h2v2H4Zm4 0h12v2H8Z',
  nodes: 'M4 4h16v6H4Zm2.5 2v2h2V6ZM4 14h16v6H4Zm2.5 2v2h2v-2Z',
  copy: 'M8 3h11v13h-2V5H8Zm-3 4h10v14H5Zm2 2v10h6V9Z',
  out: 'M4 4h9v2H6v12h7v2H4Zm11 4 5 4-5 4v-3H9v-2h6Z',
};

/**
 * @param {keyof typeof shapes} name
 */
export function icon(name) {
  const svg = document.createElementNS('http://www.w3.org/2000/svg', 'svg');
  svg.setAttribute('viewBox', '0 0 24 24');
  svg.setAttribute('aria-hidden', 'true');
  const path = document.createElementNS('http://www.w3.org/2000/svg', 'path');
  path.setAttribute('d', shapes[name]);
  path.setAttribute('fill-rule', 'evenodd');
  svg.append(path);
  return svg;
}

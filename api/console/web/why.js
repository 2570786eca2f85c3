// Why a call was refused, and the way to allow it.

import { current, kms } from './client.js';
import { giveAccess } from './access.js';
import { h, own } from './dom.js';
import { time } from './format.js';
import { keyLink, principalLink } from './names.js';
import { button, facts, later, notice, show } from './ui.js';
import { actionNames, statements } from './verdict.js';

/** @param {any} record of the audit log */
export function whyRefused(record) {
  const dialog = show('Why was this call refused?', later(async () => {
    const why = await kms('ExplainRefusal', { EventId: record.eventID }).catch((error) => ({ error }));
    const recorded = h('details', { open: Boolean(why.error) }, h('summary', null, 'What the caller was told'), h('p', null, own(record.errorMessage ?? '')));
    if (why.error) return [notice('It cannot be explained: ', own(why.error.message)), recorded];
    const who = record.userIdentity?.sessionContext?.sessionIssuer?.arn ?? record.userIdentity?.arn ?? '';
    const key = /:key\//.test(why.Resource) && why.Resource.split(':')[4] === current()?.account;
    const allowed = why.Today.Answer === 'Yes';
    return [facts([['Who', principalLink(record.userIdentity?.arn ?? why.Principal?.Arn ?? '')], ['Tried', own(actionNames([why.Action]))],
      ['On', key ? keyLink(why.Resource) : own(why.Resource)], ['When', time(why.EventTime)]]),
    h('div', { class: `notice ${allowed ? 'good' : 'bad'}` }, allowed && 'It would be allowed now. ', own(String(why.Today.Text).replace(/^(yes|no): /, '').replace(/^(none|neither|denied|no|the|allowed|only) /, (start) => start[0].toUpperCase() + start.slice(1)))), statements(why.Today),
    why.Changed !== 'No' && h('div', null, h('p', { class: 'quiet' }, `This is by today’s policies, which ${why.Changed === 'Yes' ? 'have' : 'may have'} changed since the call.`),
      h('ul', null, (why.Changes ?? []).map((/** @type {any} */ c) => h('li', null, own(c.EventName), ' by ', principalLink(c.By), ', ', time(c.EventTime))))),
    recorded, key && !allowed && /:(user|role)\//.test(who) && button('Give access', async () => {
      const { KeyMetadata } = await kms('DescribeKey', { KeyId: why.Resource });
      dialog.close();
      await giveAccess(KeyMetadata, who, why.Action);
    }, { kind: 'primary' })];
  }));
}

/**
 * Tells a Python client that it needs an upgrade, once the node's proofs have rules that it cannot read.
 * It would otherwise report a wrong answer from the node. The JavaScript client names the cause itself.
 */
import { versionAt } from '../../../protocol/versions.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { ApiServerError } from './error.ts';
import type { Route } from './route.ts';

const pythonAgent = /^anwansi-python \(rules (\d{1,4})\)$/;

/**
 * Only reads are refused, because a refused submission would suggest that no earlier copy was accepted. A
 * client reads before it writes.
 */
export function refusingOutdatedClients(node: AnwansiNode, route: Route): Route {
  if (route.method !== 'get') return route;
  const answer: Route['answer'] = async (context) => {
    const response = await route.answer(context);
    const agent = pythonAgent.exec(context.req.header('user-agent') ?? '');
    if (agent === null) return response;
    // This comes after the handler, because the rules can change while a request waits for a receipt.
    const rules = versionAt(node.state().final.header, node.rules.genesis);
    if (rules <= Number(agent[1])) return response;
    await response.body?.cancel();
    throw new ApiServerError({ code: 'API_CLIENT_OUTDATED', rules });
  };
  return { ...route, answer };
}

/** Returns a `kafka` option whose requests pass through `intercept`. That gets the API's name, the body, and a function that sends a body. */
export function intercepted(cluster, intercept) {
  return {
    transport() {
      const transport = cluster.transport();
      const request = transport.request.bind(transport);
      transport.request = async (brokerId, api, body, options) =>
        intercept(api.name, body, (sent = body) => request(brokerId, api, sent, options));
      return transport;
    },
  };
}

/** Imitates a cluster that answers CreateTopics with the error code that `judge` returns for the topic, if any. */
export const withPolicy = (cluster, judge) =>
  intercepted(cluster, (api, body, send) => {
    const errorCode = api === 'CreateTopics' && judge(body.topics[0]);
    if (!errorCode) return send();
    const refusal = { errorCode, errorMessage: null, numPartitions: -1, replicationFactor: -1, configs: null };
    return { version: 7, body: { topics: [{ name: body.topics[0].name, ...refusal }] } };
  });

/** Runs `use` with a transport of its own. */
export async function using(cluster, use) {
  const transport = cluster.transport();
  await transport.connect();
  return await use(transport).finally(() => transport.close());
}

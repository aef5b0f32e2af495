// A client for the query API of Prometheus.
import { describeError } from './errors';
import type { Query, Sample, Series } from './model';

type Result = { resultType: 'vector' | 'matrix'; result: Series[] } | { resultType: 'scalar'; result: Sample };
type Reply = { status: 'success'; data: Result } | { status: 'error'; error: string };

const timeoutMs = 120_000;

export async function queryPrometheus(baseUrl: string, query: Query): Promise<Series[]> {
  const url = `${baseUrl.replace(/\/$/, '')}/api/v1/${'step' in query ? 'query_range' : 'query'}`;
  const response = await fetch(url, {
    method: 'POST',
    body: new URLSearchParams(Object.entries(query).map(([key, value]) => [key, String(value)])),
    redirect: 'manual',
    signal: AbortSignal.timeout(timeoutMs),
  }).catch((error: unknown) => {
    throw new Error(`cannot reach Prometheus: ${describeError(error)}`);
  });
  const reply: Reply | undefined = await response.json().catch(() => undefined);
  if (reply?.status !== 'success') {
    throw new Error(reply?.error ?? `unexpected reply from ${url}: HTTP ${response.status}`);
  }
  return reply.data.resultType === 'scalar' ? [{ metric: {}, value: reply.data.result }] : reply.data.result;
}

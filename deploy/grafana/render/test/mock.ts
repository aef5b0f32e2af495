// A mock Prometheus. The first word of a query is a constant to return, or the name of a special result.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Sample } from '../model';

type Parameters = Record<string, string>;

function reply({ query, time, start, end, step }: Parameters): object {
  const [word] = query.split(' ');
  if (word === 'error') return { status: 'error', error: 'parse error' };
  const times = step ? Array.from({ length: (+end - +start) / +step + 1 }, (_, index) => +start + index * +step) : [+time];
  const samples = (at: number[], value: string) => at.map((seconds): Sample => [seconds, value]);
  const special: Record<string, Sample[][] | undefined> = {
    nothing: [],
    newest: [samples(times.slice(-1), '5')],
    partlyNaN: [samples(times, '5'), samples(times, 'NaN')],
    // Goes from -100 to 100, with all samples in between missing.
    jump: [[...samples(times.slice(0, 5), '-100'), ...samples(times.slice(-5), '100')]],
  };
  const result = (special[word] ?? [samples(times, word)]).map((values, index) => ({
    metric: { pc: `pc${index}` },
    ...(step ? { values } : { value: values[0] }),
  }));
  return { status: 'success', data: { resultType: step ? 'matrix' : 'vector', result } };
}

export async function startPrometheus() {
  const requests: Parameters[] = [];
  const server = createServer(async (request, response) => {
    const parameters = { query: '', ...Object.fromEntries(new URLSearchParams(await text(request))) };
    requests.push(parameters);
    response.end(JSON.stringify(reply(parameters)));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

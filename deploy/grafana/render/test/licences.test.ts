// Every locked package must have a permissive licence. Some of Grafana's, such as @grafana/prometheus, are AGPL.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

type Packages = Record<string, { version?: string; license?: string; resolved?: string; integrity?: string }>;

const permissive = new Set('0BSD Apache-2.0 BlueOak-1.0.0 BSD-2-Clause BSD-3-Clause CC0-1.0 ISC MIT OFL-1.1 Unlicense Zlib'.split(' '));

/** These versions state their licence only in a LICENSE file. */
const undeclared: Record<string, string | undefined> = {
  'node_modules/fast-shallow-equal@1.0.0': 'Unlicense',
  'node_modules/react-universal-interface@0.6.2': 'Unlicense',
};

/** Evaluates an SPDX expression. One with nested parentheses is refused. */
function isPermissive(expression: string): boolean {
  const flat = expression.replace(/^\((.*)\)$/, '$1');
  return !/[()]/.test(flat) && flat.split(' OR ').some((choice) => choice.split(' AND ').every((id) => permissive.has(id)));
}

function refused(packages: Packages): string[] {
  return Object.entries(packages)
    .filter(([path, { version, license }]) => !isPermissive(license ?? undeclared[`${path}@${version}`] ?? ''))
    .map(([path]) => path);
}

const locked: Packages = JSON.parse(readFileSync('package-lock.json', 'utf8')).packages;
delete locked['']; // The renderer itself.

test('all packages have a permissive licence', () => assert.deepEqual(refused(locked), []));

test('copyleft and missing licences are refused', () => {
  for (const license of ['AGPL-3.0-only', 'MIT AND AGPL-3.0-only', '(ISC OR MIT OR Zlib) AND GPL-3.0', undefined]) {
    assert.deepEqual(refused({ example: { license } }), ['example']);
  }
});

test('packages are pinned by hash, without a registry', () => {
  const unpinned = Object.keys(locked).filter((path) => locked[path].resolved || !locked[path].integrity);
  assert.deepEqual(unpinned, []);
});

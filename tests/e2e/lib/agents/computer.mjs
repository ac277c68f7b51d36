// A person's computer, for coding agents that are used interactively: an empty home, an /etc of its own, and terminals.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { Browser } from '../browser.mjs';
import { binary } from '../cluster.mjs';

const modules = path.join(process.env.QUORATE_ROOT, 'build', 'npm-agents');
export const agentsMissing = !fs.existsSync(path.join(modules, 'installed')) && 'the agents are not installed';

const QUIET = Object.fromEntries(['DO_NOT_TRACK', 'DISABLE_TELEMETRY', 'DISABLE_ERROR_REPORTING', 'DISABLE_AUTOUPDATER', 'CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC'].map((name) => [name, '1']));
const PTY = 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))';
const [ENTER, UP] = ['\r', '\x1b[A'];
const SIZE = { cols: 200, rows: 50 };
const WAIT_MS = 120000;

// Returns the first result of @look that is truthy, or null after @ms.
async function poll(look, ms) {
  for (const end = Date.now() + ms; Date.now() < end; await setTimeout(50)) {
    const found = look();
    if (found) return found;
  }
  return null;
}

// Agents redraw only the cells that change, so their output can be read only from an emulated screen.
class Terminal {
  constructor(child) {
    const xterm = createRequire(path.join(modules, 'installed'))('@xterm/headless');
    this.screen = new xterm.Terminal({ ...SIZE, allowProposedApi: true });
    this.child = child;
    child.stdin.on('error', () => {}); // The program may have ended.
    this.screen.onData((reply) => this.press(reply));
    for (const out of [child.stdout, child.stderr]) out.on('data', (d) => this.screen.write(d));
    this.done = once(child, 'close').then(([code]) => new Promise((ok) => { this.screen.write('', () => ok({ code, text: this.text() })); }));
  }

  text() {
    const { active } = this.screen.buffer, lines = Array.from({ length: active.length }, (_, i) => active.getLine(i));
    return lines.map((line) => (line.isWrapped ? '' : '\n') + line.translateToString(true)).join('').trim();
  }

  press(keys) { this.child.stdin.write(keys); }

  // Waits until the screen matches @pattern, and returns the match.
  async sees(pattern) {
    return await poll(() => pattern.exec(this.text()), WAIT_MS) ?? assert.fail(`no ${pattern} on the screen:\n${this.text()}`);
  }

  // Each key waits for the effect of the one before, because keys that arrive together count as pasted text.
  async enter(line) {
    this.press(line);
    await this.sees(new RegExp(`─\\s*❯\\s${line}`));
    this.press(ENTER);
  }

  // Answers a question of Claude Code, whose default is no.
  async confirm(question) {
    await this.sees(new RegExp(`${question.source}[^]*❯ No`));
    this.press(UP);
    await this.sees(/❯ Yes/);
    this.press(ENTER);
  }

  stop() {
    this.child.kill('SIGKILL');
    return this.done;
  }
}

export class Computer {
  // @name logs in at the identity provider. @files are relative to the home; those in etc/ appear in /etc.
  constructor(t, name, files = {}, env = {}) {
    Object.assign(this, { name, env, terminals: [], home: fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-computer-')) });
    t.after(async () => {
      await Promise.all(this.terminals.map((terminal) => terminal.stop())); // A running agent keeps writing to its home.
      fs.rmSync(this.home, { recursive: true, force: true, maxRetries: 5 });
    });
    const defaults = { 'etc/claude-code/managed-settings.json': {}, 'bin/xdg-open': '#!/bin/sh\necho "$1" >"$HOME/link.part" && mv "$HOME/link.part" "$HOME/link"\n',
      '.claude.json': { hasCompletedOnboarding: true, projects: { [this.home]: { hasTrustDialogAccepted: true } } } };
    for (const [file, content] of Object.entries({ ...defaults, ...files })) {
      fs.mkdirSync(path.dirname(this.path(file)), { recursive: true });
      fs.writeFileSync(this.path(file), typeof content === 'string' ? content : JSON.stringify(content), { mode: 0o700 });
    }
  }

  path(file) { return path.join(this.home, file); }

  // Runs a shell command in a new terminal.
  start(command) {
    const PATH = [this.path('bin'), path.dirname(process.execPath), path.dirname(binary), path.join(modules, 'node_modules/.bin'), '/usr/bin', '/bin'].join(':');
    const inside = `mount -t overlay overlay -o "lowerdir=$HOME/etc:/etc" /etc && exec python3 -c "$0" sh -c "stty cols ${SIZE.cols} rows ${SIZE.rows}; $1"`;
    const terminal = new Terminal(spawn('unshare', ['--map-root-user', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', 'sh', '-c', inside, PTY, command],
      { cwd: this.home, env: { HOME: this.home, TMPDIR: this.home, CLAUDE_CODE_TMPDIR: this.home, PATH, LANG: 'C.UTF-8', TERM: 'xterm', BROWSER: this.path('bin/xdg-open'), ENABLE_TOOL_SEARCH: 'false', ...QUIET, ...this.env } }));
    this.terminals.push(terminal);
    return terminal;
  }

  async run(command) {
    const { code, text } = await this.start(command).done;
    assert.equal(code, 0, text);
    return text;
  }

  // Opens @link, or else the link that a program has given to the browser. Logs in at the identity provider, and allows access.
  async allow(link) {
    const browser = new Browser(), file = this.path('link');
    link ??= await poll(() => fs.existsSync(file) && fs.readFileSync(file, 'utf8').trim(), WAIT_MS) ?? assert.fail(`no browser was opened:\n${this.terminals.at(-1).text()}`);
    fs.rmSync(file, { force: true });
    const page = await browser.submit(await browser.logIn(link, this.name), { answer: 'allow' });
    assert.equal(page.status, 200, page.html);
  }

  // Returns the terminal, in which Claude Code waits for a prompt. The question whether to trust the gateway must match @trust.
  async logInWithClaude(trust) {
    const claude = this.start('claude /login');
    await claude.sees(/enter to connect/);
    claude.press(ENTER);
    await claude.confirm(trust);
    await this.allow();
    await claude.confirm(new RegExp(`as ${this.name}@corp.example`));
    await claude.sees(/Enter to continue/);
    claude.press(ENTER);
    await claude.sees(/^(?![^]*Enter to continue)[^]*for shortcuts/);
    return claude;
  }

  async logInWithCli(url) {
    const login = this.start(`quoratectl login --url ${url}`);
    await this.allow((await login.sees(/http\S+user_code=\w{4}-\w{4}-\w{4}/))[0]);
    assert.equal((await login.done).code, 0, login.text());
  }
}

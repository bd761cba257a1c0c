// Builds the site from the pages in `docs/` and from those in the root folder. The same files are
// read on GitHub, so links to files that are not pages lead there.

import fs from 'node:fs'
import path from 'node:path'
import { defineConfig } from 'vitepress'

const ROOT = path.resolve(import.meta.dirname, '../../..')
// The pages are copied here, because they can only use Vue from within this folder.
const PAGES = path.resolve(import.meta.dirname, '../pages')
const FOLDERS = ['.', 'docs', 'docs/adr', 'docs/formats', 'docs/images']
const REPOSITORY = 'https://github.com/trioxide/trioxide'

const SIDEBAR = [
  ['Start', [
    ['Overview', 'README'],
    ['Getting started', 'docs/getting-started'],
    ['Migrate from another store', 'docs/from-minio'],
  ]],
  ['Run it', [
    ['Deployment', 'docs/deployment'],
    ['Containers', 'docs/containers'],
    ['Kubernetes', 'docs/kubernetes'],
    ['Configuration', 'docs/configuration'],
    ['Operations', 'docs/operations'],
  ]],
  ['Use it', [
    ['Web console', 'docs/console'],
    ['Clients', 'docs/clients'],
    ['S3 reference', 'docs/s3'],
    ['Identities', 'docs/identities'],
    ['Hadoop and Spark', 'docs/ozone'],
  ]],
  ['Trust it', [
    ['Durability', 'docs/durability'],
    ['Durability report', 'docs/durability-report'],
    ['Test your machine', 'docs/selftest'],
    ['Security model', 'docs/security'],
    ['Report a vulnerability', 'SECURITY'],
    ['Conformance', 'docs/conformance'],
    ['Performance', 'docs/performance'],
    ['Changelog', 'CHANGELOG'],
  ]],
  ['Change it', [
    ['Contributing', 'CONTRIBUTING'],
    ['Architecture', 'ARCHITECTURE'],
    ['Hacking guide', 'docs/hacking'],
    ['Simulation', 'docs/simulation'],
    ['Leader changes', 'docs/leader-change'],
    ['Router', 'docs/router'],
    ['Style guide', 'docs/style-guide'],
    ['Decisions', pagesIn('docs/adr')],
    ['Formats', pagesIn('docs/formats')],
  ]],
]

/** Returns the titles and names of all pages in a folder. */
function pagesIn(folder) {
  return fs.readdirSync(path.join(ROOT, folder)).sort().map((file) => {
    const [, title] = fs.readFileSync(path.join(ROOT, folder, file), 'utf8').match(/^# (.*)$/m)
    return [title.replaceAll('`', ''), `${folder}/${file.replace(/\.md$/, '')}`]
  })
}

function sidebarItem([text, content]) {
  if (Array.isArray(content)) {
    return { text, items: content.map(sidebarItem), collapsed: true }
  }
  return { text, link: content === 'README' ? '/' : `/${content}` }
}

function copyPages() {
  fs.rmSync(PAGES, { recursive: true, force: true })
  for (const folder of FOLDERS) {
    fs.mkdirSync(path.join(PAGES, folder), { recursive: true })
    for (const file of fs.readdirSync(path.join(ROOT, folder)).filter((name) => /\.(md|svg|png)$/.test(name))) {
      fs.copyFileSync(path.join(ROOT, folder, file), path.join(PAGES, folder, file))
    }
  }
}

/** Fails if readers could only find a page through links and the search. */
function checkSidebar() {
  const listed = SIDEBAR.flatMap(([, items]) => items)
    .flatMap(([, content]) => (Array.isArray(content) ? content.map(([, name]) => name) : [content]))
  const missing = fs.readdirSync(PAGES, { recursive: true })
    .filter((file) => file.endsWith('.md') && !listed.includes(file.slice(0, -'.md'.length)))
  if (missing.length > 0) throw new Error(`add these pages to SIDEBAR: ${missing.join(', ')}`)
}

/** Creates the same names for headings as GitHub, so that links to sections work in both places. */
function slugify(heading) {
  return heading.trim().toLowerCase().replace(/[^\p{L}\p{N}\s_-]/gu, '').replace(/\s/g, '-')
}

/** Changes relative links that do not lead to a page of the site. Fails if the file is missing. */
function rewriteLink(href, page) {
  if (/^([a-z]+:|#|\/)/.test(href)) return href
  const [file, section] = href.split('#')
  const target = path.posix.join(path.posix.dirname(page), file)
  const found = fs.statSync(path.join(ROOT, target), { throwIfNoEntry: false })
  if (!found) throw new Error(`${page}: ${href} does not exist`)
  if (target === 'README.md') return `/index.md${section ? `#${section}` : ''}`
  if (fs.existsSync(path.join(PAGES, target)) && found.isFile()) return href
  return `${REPOSITORY}/${found.isDirectory() ? 'tree' : 'blob'}/main/${target}`
}

function rewriteLinks(markdown) {
  const render = markdown.renderer.rules.link_open
  markdown.renderer.rules.link_open = (tokens, index, options, env, self) => {
    const page = env.relativePath === 'index.md' ? 'README.md' : env.relativePath
    const token = tokens[index]
    // Links to headings of the same page have a class. Their target exists.
    if (!token.attrGet('class')) token.attrSet('href', rewriteLink(token.attrGet('href'), page))
    return render(tokens, index, options, env, self)
  }
}

copyPages()
checkSidebar()

export default defineConfig({
  title: 'Trioxide',
  description: 'S3-compatible object store',
  lang: 'en-US',
  // Without an icon, browsers request favicon.ico.
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  base: process.env.BASE ?? '/',
  srcDir: PAGES,
  outDir: process.env.OUTPUT ?? path.join(ROOT, 'target/docs'),
  rewrites: { 'README.md': 'index.md' },
  markdown: { anchor: { slugify }, config: rewriteLinks },
  themeConfig: {
    nav: [
      { text: 'Getting started', link: '/docs/getting-started' },
      { text: 'S3 reference', link: '/docs/s3' },
      { text: 'Operations', link: '/docs/operations' },
    ],
    sidebar: SIDEBAR.map(([text, items]) => ({ text, items: items.map(sidebarItem) })),
    outline: { level: [2, 3] },
    search: { provider: 'local' },
    socialLinks: [{ icon: 'github', link: REPOSITORY }],
    editLink: { pattern: `${REPOSITORY}/edit/main/:path`, text: 'Edit this page' },
  },
})

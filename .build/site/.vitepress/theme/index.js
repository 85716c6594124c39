/** The default theme, with diagrams and the options of the search. */
import DefaultTheme from 'vitepress/theme'
import { miniSearch } from '../../search.js'
import { MermaidDiagram } from './mermaid-diagram.js'
import './style.css'

export default {
  extends: DefaultTheme,
  enhanceApp({ app, siteData }) {
    app.component('MermaidDiagram', MermaidDiagram)
    // VitePress sends the functions of its configuration to the browser as text, without what they
    // import. These are complete.
    const { themeConfig } = siteData.value
    const search = { ...themeConfig.search, options: { ...themeConfig.search.options, miniSearch } }
    siteData.value = { ...siteData.value, themeConfig: { ...themeConfig, search } }
  },
}

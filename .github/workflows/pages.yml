# Publishes the course as a website on GitHub Pages. See docs/teaching/courses.md.
name: Website

on:
  push:
    branches: [main]
  workflow_dispatch:

concurrency:
  group: pages
  cancel-in-progress: true

jobs:
  website:
    if: github.event.repository.has_pages # Settings → Pages → Source: GitHub Actions
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Look up the website's address, which may be a custom domain
        run: |
          url=$(gh api "repos/$GITHUB_REPOSITORY/pages" --jq .html_url)
          echo "SITE_URL=$url" >> "$GITHUB_ENV"
        env:
          GH_TOKEN: ${{ github.token }}
      - run: python -m labkit site --yes --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --url "$SITE_URL"
        env:
          LABKIT_BROKER: node # private nodes let several lessons run at the same time
      - uses: actions/upload-pages-artifact@v5
        with:
          path: site
      - id: deployment
        uses: actions/deploy-pages@v5

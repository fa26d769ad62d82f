# Publish the manual with GitHub Pages. Start it by hand after a release, so that the site describes a released version.
# Only the last job can write, and it runs none of the repository's code.
name: Manual

on:
  workflow_dispatch:

permissions:
  contents: read

concurrency: manual

jobs:
  build-manual:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: python3 scripts/manual.py
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/manual

  publish-manual:
    needs: build-manual
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.pages.outputs.page_url }}
    steps:
      - id: pages
        uses: actions/deploy-pages@v5

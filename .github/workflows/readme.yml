# SPDX-License-Identifier: Apache-2.0
# The README's two commands, on a Debian that has only what the README names.
name: README

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  demo-and-test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:trixie
      # Tests mount file systems, and create loop devices and namespaces.
      options: --privileged --init
      volumes:
        - /dev:/dev
        # Tests need a file system that punches holes and maps extents, which overlayfs does not promise.
        - /var/tmp:/tmp
    defaults:
      run:
        shell: bash
    steps:
      # Without git, the checkout action downloads an archive, and the checks cover all files.
      - name: Install the prerequisites
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends openjdk-25-jdk-headless maven libatomic1 e2fsprogs
          # Debian's Maven is too old for the build, and only fetches a newer one.
          mvn -B -q dependency:unpack -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=/opt
          echo /opt/apache-maven-3.10.3/bin >>"$GITHUB_PATH"
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: ./varve demo 2>&1 | tee demo.log
      - run: ./varve test 2>&1 | tee test.log
      - name: Keep the logs
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          retention-days: 30
          path: |
            demo.log
            test.log
            varve-dist/target/build.log
            target/test-logs
            target/test-times.tsv

// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import io.varve.cli.demo.Demo;
import io.varve.cli.demo.DemoHost;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.server.console.PageFiles;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/// The command line of [Demo].
@Command(
    name = "demo",
    description = {
      "Runs a tour of Varve in a temporary directory. It imports an ext4 disk, takes storage and",
      "compute snapshots, reverts and branches, creates 100 clones and deletes snapshots. If QEMU",
      "is installed, it also snapshots a running guest. It prints the time and space of each step",
      "and verifies the results with e2fsck, qemu-img check and qemu-img compare.",
      "",
      "Needs e2fsprogs and 1 GiB of free space, but not root. Takes about half a minute. Exits",
      "with 0 if all checks pass.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve demo",
      "  varve demo --console            # explore sample VMs in a browser",
      "  varve demo --dir /srv/try       # keep the files for inspection",
    })
final class DemoAction extends Action {
  @Option(names = "--dir", paramLabel = "DIR", description = "work in DIR and keep it")
  @Nullable Path dir;

  @Option(names = "--keep", description = "keep the temporary directory")
  boolean keep;

  @Option(
      names = "--console",
      description = "instead of the tour, open the web console on sample VMs")
  boolean console;

  @Override
  void run(Session session) throws Exception {
    session.requireLocal();
    DemoHost host =
        new DemoHost() {
          @Override
          public int run(Terminal terminal, String... arguments) {
            return CommandTree.run(terminal, arguments);
          }

          @Override
          public Varve open(Path home) {
            return EngineStart.open(home, session.terminal(), ProgressListener.NONE);
          }
        };
    Demo demo = new Demo(host, session.terminal());
    if (console) {
      PageFiles.installed().requireBuilt();
    }
    session.exitWith(console ? demo.runConsole(dir, keep) : demo.run(dir, keep));
  }
}

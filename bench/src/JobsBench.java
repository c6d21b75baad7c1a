// SPDX-License-Identifier: Apache-2.0

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.util.List;

/// The jobs of `bench/jobs`: ROUNDS [PART...].
final class JobsBench {
  private static final List<String> PARTS =
      List.of("small", "server", "crowd", "thin", "deep", "memory", "backup");
  private static final int CLONES = 50;

  private final JobTable table = new JobTable();
  private final int rounds;

  /// Describes the host in the names of rows.
  private String scene = "";

  private JobsBench(int rounds) {
    this.rounds = rounds;
  }

  public static void main(String[] arguments) throws IOException, InterruptedException {
    JobsBench bench = new JobsBench(Integer.parseInt(arguments[0]));
    List<String> parts = List.of(arguments).subList(1, arguments.length);
    JobHost.prepare();
    try {
      for (String part : parts.isEmpty() ? PARTS : parts) {
        JobHost.clear();
        bench.run(part);
      }
    } finally {
      bench.table.print();
    }
  }

  private void run(String part) throws IOException, InterruptedException {
    scene = "";
    switch (part) {
      case "small" -> small();
      case "server" -> server();
      case "crowd" -> crowd();
      case "thin" -> thin();
      case "deep" -> deep();
      case "memory" -> memory();
      case "backup" -> backup();
      default -> throw new IllegalArgumentException(part + " is not one of " + PARTS);
    }
  }

  private void measure(String job, String command, String peer, String peerCommand)
      throws IOException, InterruptedException {
    table.measure(job + scene, command, peer, peerCommand);
  }

  private static String overlay(String name) {
    return "virsh snapshot-create-as peer %s --disk-only --atomic".formatted(name);
  }

  private static void snapshotBoth(String name) throws IOException, InterruptedException {
    JobHost.sh("varve vm snapshot own@%s --adopt; %s".formatted(name, overlay(name)));
  }

  private void small() throws IOException, InterruptedException {
    JobHost.startBoth("source.qcow2", 32);
    measure(
        "first `vm snapshot`, with `--adopt`",
        "varve vm snapshot own@first --adopt",
        "virsh",
        overlay("first"));
    everyday();
    copies();
  }

  /// Ends with the snapshot `last`.
  private void everyday() throws IOException, InterruptedException {
    for (int round = 1; round <= rounds; round++) {
      String name = "round" + round;
      JobHost.write(round, "100M 16M");
      measure("`vm snapshot`", "varve vm snapshot own@" + name, "virsh", overlay(name));
      JobHost.write(round + 100, "100M 16M");
      measure(
          "`vm delete` of a snapshot",
          "varve vm delete --yes own@" + name,
          "virsh",
          "virsh snapshot-delete peer " + name);
      measure("`vm list`", "varve vm list", "virsh", "virsh list --all");
      measure(
          "`vm show`",
          "varve vm show own",
          "virsh, qemu-img",
          "virsh 'dominfo peer; snapshot-list peer'; qemu-img info -U --backing-chain "
              + JobHost.top("peer"));
      // Its exit code rates the host.
      measure(
          "`status`",
          "varve status || [ $? != 1 ]",
          "virsh domstats",
          "virsh domstats --state --block");
    }
    snapshotBoth("last");
    for (int round = 1; round <= rounds; round++) {
      JobHost.write(round, "100M 1M");
      // libvirt 9.0 cannot revert to an external snapshot.
      measure(
          "`vm revert --restart`",
          "varve vm revert own@last --restart --yes",
          "virsh destroy, start",
          "virsh destroy peer; %s; virsh start peer".formatted(newOverlay(JobHost.top("peer"))));
    }
  }

  /// Creates an image that is backed by the peer's last snapshot.
  private static String newOverlay(String file) throws IOException, InterruptedException {
    return "qemu-img create -f qcow2 -F qcow2 -b %s %s"
        .formatted(JobHost.backing(JobHost.top("peer")), file);
  }

  private static String peerClone(String name) throws IOException, InterruptedException {
    JobHost.sh("virsh dumpxml --inactive peer >peer.xml");
    return "%s; virt-clone --original-xml peer.xml --name %s --preserve-data --file /srv/%2$s.qcow2"
        .formatted(newOverlay("/srv/" + name + ".qcow2"), name);
  }

  private void copies() throws IOException, InterruptedException {
    String top = JobHost.top("peer");
    measure(
        "`snapshot diff`",
        "varve snapshot diff own@first own@last",
        "qemu-img map",
        "qemu-img map -U --output=json " + top);
    measure(
        "`disk export`",
        "varve disk export own@last exported.qcow2",
        "qemu-img convert",
        "qemu-img convert -U -O qcow2 %s converted.qcow2; sync converted.qcow2".formatted(top));
    measure(
        "`disk import`",
        "varve disk import main/imported converted.qcow2",
        "qemu-img convert",
        "qemu-img convert -O qcow2 converted.qcow2 again.qcow2; sync again.qcow2");
    measure("`vm clone`", "varve vm clone own@last twin", "virt-clone", peerClone("peer-twin"));
    JobHost.sh("virsh 'start twin; start peer-twin'");
    measure(
        "`vm flatten`",
        "varve vm flatten twin",
        "virsh blockpull",
        "virsh blockpull peer-twin vda --wait");
    JobHost.sh("mkdir released");
    measure(
        "`vm release`",
        "varve vm release twin --to /srv/released",
        "virsh blockcopy",
        "virsh blockcopy peer-twin vda /srv/released/peer.qcow2 --wait --pivot --transient-job");
  }

  private void server() throws IOException, InterruptedException {
    JobHost.startBoth("source.qcow2", 32);
    snapshotBoth("first");
    String token = JobHost.sh("varve token create bench --role admin 2>/dev/null");
    Process server =
        JobHost.start("varve", "serve", "--listen", "/srv/run", "--https", "127.0.0.1:8443");
    try (BufferedReader log = server.inputReader(UTF_8)) {
      if (log.lines().noneMatch(line -> line.contains(" serves "))) {
        throw new IOException("the server has not started");
      }
      String curl =
          "curl -sS --fail-with-body --unix-socket run/varve-api.sock http://varve/api/v1";
      String remote =
          "VARVE_TOKEN=%s varve --server 127.0.0.1:8443 --ca home/tls/server.crt".formatted(token);
      // A server runs for months, so its first requests do not count.
      for (int round = 0; round < 10; round++) {
        JobHost.sh(
            "%s/vms; %1$s/vms/own/snapshots -d '{\"name\":\"warm\"}'; %1$s/vms/own/snapshots/warm -X DELETE"
                .formatted(curl));
      }
      for (int round = 1; round <= rounds; round++) {
        String name = "round" + round;
        measure(
            "snapshot through the API",
            curl + "/vms/own/snapshots -d '{\"name\":\"%s\"}'".formatted(name),
            "virsh",
            overlay(name));
        JobHost.write(round, "100M 16M");
        measure(
            "delete through the API",
            curl + "/vms/own/snapshots/%s -X DELETE".formatted(name),
            "virsh",
            "virsh snapshot-delete peer " + name);
        measure("list through the API", curl + "/vms", "virsh", "virsh list --all");
        measure(
            "`vm snapshot --server`",
            remote + " vm snapshot own@remote-" + name,
            "virsh",
            overlay("remote-" + name));
        measure("`vm list --server`", remote + " vm list", "virsh", "virsh list --all");
      }
    } finally {
      server.destroy();
      server.waitFor();
    }
  }

  private void crowd() throws IOException, InterruptedException {
    JobHost.startBoth("source.qcow2", 32);
    snapshotBoth("first");
    String each = "for n in $(seq %d); do %%s; done".formatted(CLONES);
    String clones = each.formatted(peerClone("other$n"));
    measure(
        "`vm clone --count %d`".formatted(CLONES),
        "varve vm clone own@first desk --count " + CLONES,
        "virt-clone",
        clones);
    JobHost.sh(
        "for vm in $(virsh list --all --name | grep ^desk); do qemu-io -c 'write 0 1M' $(virsh -q"
            + " domblklist $vm | awk '{ print $2 }'); done");
    measure(
        "`vm reset` of %d clones".formatted(CLONES),
        "varve vm reset 'desk*'",
        "virt-clone",
        each.formatted("virsh undefine other$n") + "; " + clones);
    JobHost.sh("for n in 1 2 3 4 5; do virsh start desk-00$n; virsh start other$n; done");
    scene = ", beside %d VMs".formatted(2 * CLONES);
    everyday();
  }

  /// Three layers with writes in every part of the index.
  private void thin() throws IOException, InterruptedException {
    String scatter =
        "qemu-img bench -w -t unsafe -c 2000 -d 1 -s 4k -S 255M -o %dM --pattern %1$d %s";
    JobHost.sh("qemu-img create -f qcow2 thin.qcow2 500G; " + scatter.formatted(1, "thin.qcow2"));
    JobHost.define("own", "thin.qcow2", 32);
    JobHost.define("peer", "thin.qcow2", 32);
    snapshotBoth("first");
    for (int layer = 2; layer <= 3; layer++) {
      JobHost.sh(scatter.formatted(layer, JobHost.top("own")));
      JobHost.sh(scatter.formatted(layer, JobHost.top("peer")));
      snapshotBoth("layer" + layer);
    }
    JobHost.sh("virsh 'start own; start peer'; sync");
    scene = ", fragmented 500 GiB";
    everyday();
    copies();
  }

  private void deep() throws IOException, InterruptedException {
    JobHost.startBoth("source.qcow2", 32);
    for (int layer = 1; layer <= 15; layer++) {
      JobHost.write(layer, layer * 8 + "M 4M");
      snapshotBoth("layer" + layer);
    }
    scene = ", 15 snapshots";
    measure(
        "`vm delete` in the middle",
        "varve vm delete own@layer8 --yes",
        "virsh",
        "virsh snapshot-delete peer layer8");
    everyday();
  }

  private void memory() throws IOException, InterruptedException {
    JobHost.startBoth("source.qcow2", 512);
    snapshotBoth("first");
    scene = ", 512 MiB of unused memory";
    measure(
        "`vm snapshot --memory`",
        "varve vm snapshot own@live --memory",
        "virsh",
        "virsh snapshot-create-as peer live --live --atomic --memspec /srv/peer.memory; sync"
            + " peer.memory");
    String restore = "virsh 'destroy peer; restore /srv/peer.memory'";
    for (int round = 1; round <= rounds; round++) {
      measure(
          "`vm revert --resume`",
          "varve vm revert own@live --resume --yes",
          "virsh destroy, restore",
          restore);
      measure(
          "`vm clone --resume`",
          "varve vm clone own@live twin%d --resume --network none".formatted(round),
          "virsh destroy, restore",
          restore);
    }
  }

  private void backup() throws IOException, InterruptedException {
    JobHost.startBoth("source.qcow2", 32);
    JobHost.sh(
        "varve vm adopt own --pool main; varve repo add usb /srv/usb; restic -r restic init; cp"
            + " source.raw disk.raw");
    measure(
        "first `backup create`",
        "varve backup create vm:own usb",
        "restic",
        "restic -r restic backup disk.raw");
    for (int round = 1; round <= rounds; round++) {
      JobHost.write(round, "900M 4M");
      JobHost.sh("qemu-io -f raw -c 'write -P %d 900M 4M' disk.raw".formatted(round));
      measure(
          "`backup create` of 4 MiB",
          "varve backup create vm:own usb",
          "restic",
          "restic -r restic backup disk.raw");
      measure("`backup list`", "varve backup list usb", "restic", "restic -r restic snapshots");
      measure(
          "`backup check --read-data`",
          "varve backup check usb --read-data",
          "restic",
          "restic -r restic check --read-data");
      measure(
          "`vm restore`",
          "varve vm restore repo::usb/own --pool main --as back" + round,
          "restic",
          "restic -r restic restore latest --target back%d; sync back%1$d/*".formatted(round));
      measure(
          "`snapshot files` of 1,600 files",
          "varve snapshot files repo::usb/own / --to files" + round,
          "debugfs",
          "mkdir dump%d; debugfs -R 'rdump / dump%1$d' disk.raw".formatted(round));
    }
  }
}

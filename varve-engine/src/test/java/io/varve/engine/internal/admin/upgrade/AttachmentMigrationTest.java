// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AttachmentMigrationTest {
  @TempDir Path home;
  private Path sockets;
  private Varve varve;
  private Context context;

  @BeforeEach
  void leaveAnOldServer() throws IOException {
    sockets = Files.createDirectory(home.resolve("run"));
    Files.writeString(home.resolve("server"), "serve:" + sockets.resolve("varve-api.sock") + "\n");
    EngineConfig config = EngineConfig.of(home, new MemoryCatalog());
    varve = Varve.open(config);
    varve.pools().create(PoolSpec.virtual("p", home.resolve("pool")));
    context = MetadataLogs.context(config);
  }

  @AfterEach
  void close() {
    varve.close();
  }

  private String disk(String name) {
    return varve.disks().create("p", name, DiskSpec.of(1 << 20)).id().toString();
  }

  private void file(String name, String lines) throws IOException {
    String boot = Files.readString(Path.of("/proc/sys/kernel/random/boot_id")).strip();
    Files.writeString(sockets.resolve(name), boot + "\n" + lines);
  }

  private List<String> rows(String disk) {
    return Internals.of(varve).diskHost().attachments().list(DiskAddress.parse(disk)).stream()
        .map(row -> row.state() + " " + row.content() + " " + row.reset())
        .toList();
  }

  @Test
  void convertsEachKindOfFileOnceAndDeletesIt() throws IOException {
    String waiting = disk("waiting");
    String reverted = disk("reverted");
    disk("taken");
    ClientProcess self = ClientProcess.of(ProcessHandle.current().pid());
    file(waiting + ".about", "");
    file(disk("unreplayed") + ".about", "/pool/layer.qcow2\n");
    file(reverted + ".about", "");
    file(reverted + ".reset", "libvirt:web\ntrue\ntrue\n" + reverted + "\n");
    file("lost-disks", "%d\t%d\tp/taken\tstamp\n".formatted(self.pid(), self.started()));
    Files.writeString(sockets.resolve(disk("rebooted") + ".about"), UUID.randomUUID() + "\n");

    PoolDirectory poolDir = new PoolDirectory(context.read(tx -> tx.pools().getFirst()));
    new AttachmentMigration().migrateHome(context, poolDir);
    // As if it had been killed before the delete.
    file(waiting + ".about", "");
    new AttachmentMigration().migrateHome(context, poolDir);

    assertThat(rows("waiting")).containsExactly("AWAITING_RECONNECT UNCHANGED null");
    assertThat(rows("unreplayed")).containsExactly("REVOKED WRITES_LOST null");
    assertThat(rows("reverted"))
        .containsExactly("RESET_PENDING CHANGED Reset[guest=libvirt:web, resume=true]");
    assertThat(rows("taken")).containsExactly("REVOKED CHANGED null");
    assertThat(rows("rebooted")).isEmpty();
    assertThat(sockets).isEmptyDirectory();
  }

  @Test
  void aRowFromBeforeARebootOfThisHostIsVoid() {
    disk("a");
    ResolvedDisk found = new Resolver(context).disk(DiskAddress.parse("a"));
    Attachment now = new AttachmentRows(context).create(found, "serve:/s", "nbd", Set.of());
    Attachment.Owner before =
        new Attachment.Owner(now.owner().host(), "h", UUID.randomUUID(), "serve:/s");
    Attachment stale =
        new Attachment(
            now.epoch(),
            now.pool(),
            now.disk(),
            now.export(),
            before,
            "nbd",
            now.state(),
            Set.of(),
            null,
            now.content());
    context.write(tx -> AttachmentRows.in(tx, now.pool()).put(stale));

    varve.disks().resize(now.export(), 2 << 20, false);
    Internals.of(varve).diskHost().attachments().deleteStale();
    List<Attachment> left = context.read(tx -> AttachmentRows.in(tx, now.pool()).list());
    assertThat(left).isEmpty();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.file.RecordFolder;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import java.io.IOException;
import java.util.List;

/// The disks that a boot test or a drill restores, as the home records them before they exist.
///
/// @param name of their VM
public record TemporaryDisks(String pool, String name, List<String> disks) {

  public static RecordFolder folder(Context context) {
    return new RecordFolder(context.config().home().resolve("verify-disks"), "");
  }

  /// The names of all such disks in a pool. The deletion of abandoned ones reports damaged records.
  public static List<String> in(Context context, String pool) throws IOException {
    return folder(context).all(text -> decode(Args.decode(text)), _ -> {}).stream()
        .filter(each -> each.pool.equals(pool))
        .flatMap(each -> each.disks.stream())
        .toList();
  }

  public static TemporaryDisks decode(Args args) {
    return new TemporaryDisks(args.text("pool"), args.text("name"), args.list("disks"));
  }

  public Args encode() {
    return new Args().with("pool", pool).with("name", name).withList("disks", disks);
  }
}

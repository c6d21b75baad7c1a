// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.ops.Glob;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Which entries of a list are meant: those of a name, or of a [Glob]. A disk is found by its pool,
/// by its name, and by both with a slash between them.
///
/// @param text null: all
record Filter(@Nullable String text) {
  boolean isPattern() {
    return text != null && Glob.isOne(text);
  }

  /// True if one of `names` is meant.
  boolean matches(String... names) {
    if (text == null) {
      return true;
    }
    Pattern pattern = Glob.of(text);
    return List.of(names).stream().anyMatch(name -> pattern.matcher(name).matches());
  }

  /// The disks that are meant. A name that neither a pool nor a disk has is refused as that of a
  /// pool.
  List<DiskView> disks(Varve varve) {
    if (text == null || isPool(varve)) {
      return varve.disks().list(text);
    }
    List<DiskView> found =
        varve.disks().list(null).stream()
            .filter(disk -> matches(disk.pool(), disk.name(), disk.address()))
            .toList();
    return found.isEmpty() && !isPattern() ? varve.disks().list(text) : found;
  }

  boolean isPool(Varve varve) {
    return varve.pools().list().stream().anyMatch(pool -> pool.name().equals(text));
  }

  /// What an empty list says: `none` where nothing was left out.
  String nothing(String none) {
    return text == null ? none : "nothing matches '" + text + "'";
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.doctor;

import io.varve.api.ApiException;
import io.varve.api.doctor.AdoptDisk;
import io.varve.api.doctor.AdoptedFile;
import io.varve.api.doctor.Adoption;
import io.varve.engine.model.AdoptReport;
import io.varve.engine.model.AdoptSpec;
import io.varve.ops.OperationContext;
import io.varve.ops.disk.Target;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/// Moves backing chains that QEMU or libvirt created into a pool.
final class Adoptions {
  private Adoptions() {}

  static Adoption adopt(AdoptDisk request, OperationContext context) {
    Target target = Target.of(context, request.pool(), request.name());
    List<AdoptSpec.Top> tops = new ArrayList<>();
    tops.add(new AdoptSpec.Top(target.name(), Path.of(request.file()).normalize()));
    request.also().forEach(each -> tops.add(other(each, target.pool())));
    List<Path> bases = request.bases().stream().map(base -> Path.of(base).normalize()).toList();
    AdoptReport report =
        context
            .varve()
            .upkeep()
            .adopt(
                new AdoptSpec(
                    target.pool(),
                    tops,
                    bases,
                    request.snapshots(),
                    request.copy(),
                    request.dryRun()));
    return new Adoption(
        report.vms(),
        report.pool(),
        report.done(),
        report.files().stream()
            .map(file ->
                new AdoptedFile(
                    file.from().toString(),
                    report.done() ? file.to().toString() : null,
                    file.disk(),
                    file.snapshot(),
                    Objects.toString(file.base(), null)))
            .toList(),
        report.notes());
  }

  /// Parses `NAME=FILE`.
  private static AdoptSpec.Top other(String text, String pool) {
    int equals = text.indexOf('=');
    if (equals <= 0) {
      throw ApiException.usage(
          "`also`: '" + text + "' is not NAME=FILE", "write: `also` web2=web2.qcow2");
    }
    String name = text.substring(0, equals);
    Path file = Path.of(text.substring(equals + 1));
    if (!file.isAbsolute()) {
      throw ApiException.usage(
          "`also` must be an absolute path, not '%s'".formatted(text),
          "Give the full path on the server.");
    }
    return new AdoptSpec.Top(
        name.startsWith(pool + "/") ? name.substring(pool.length() + 1) : name, file.normalize());
  }
}

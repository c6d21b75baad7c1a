// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.doctor.AdoptDisk;
import io.varve.api.doctor.AdoptedFile;
import io.varve.api.doctor.Adoption;
import io.varve.api.doctor.DoctorOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve disk adopt`: takes a chain that QEMU or libvirt made.
@Command(
    name = "adopt",
    description = {
      "Moves a qcow2 backing chain into a pool without copying it.",
      "FILE is the top of the chain. Each backing file becomes a snapshot that is named after the"
          + " file. The VM must be off. The files get new names: Varve updates the definitions of"
          + " registered libvirt VMs, and you must update any other configuration. An interrupted"
          + " adoption is completed or rolled back at the next use of the pool.",
      "",
      "Each backing file must be recorded with its format (-F qcow2). Adopt disks that share a"
          + " backing file together (--also). Name backing files in other directories as further"
          + " FILEs. With --server, each FILE is a path on the server.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk adopt main/web /var/lib/libvirt/images/web.snap2 --dry-run",
      "  varve disk adopt main/web web.snap2 --snapshot installed --snapshot patched",
      "  varve disk adopt main/a a.qcow2 --also b=b.qcow2   # a shared backing file",
      "  varve disk adopt main/web2 /mnt/other/web.snap2 --copy",
    })
final class AdoptAction extends Action {
  /// Means itself to sed, to a shell and in XML.
  private static final Pattern PLAIN = Pattern.compile("[\\w/.+-]+");

  @Parameters(index = "0", paramLabel = "[POOL/]NAME")
  String name = "";

  @Parameters(index = "1..*", arity = "1..*", paramLabel = "FILE")
  List<Path> files = new ArrayList<>();

  @Option(
      names = "--also",
      paramLabel = "NAME=FILE",
      description = "another disk that shares a backing file with the first")
  List<String> also = new ArrayList<>();

  @Option(
      names = "--snapshot",
      paramLabel = "SNAP",
      description = "snapshot name for a backing file; repeat it for each one, oldest first")
  List<String> snapshots = new ArrayList<>();

  @Option(
      names = "--copy",
      description = "copy the files (with reflinks if possible) instead of moving them")
  boolean copy;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  @Override
  void run(Session session) {
    DiskAddress address = DiskAddress.parseDisk(name);
    List<String> paths = files.stream().map(session::serverPath).toList();
    AdoptDisk request =
        new AdoptDisk(
            address.pool(),
            address.disk(),
            paths.getFirst(),
            paths.subList(1, paths.size()),
            also.stream().map(each -> withServerPath(session, each)).toList(),
            snapshots,
            copy,
            dryRun);
    Adoption report = session.call(DoctorOperations.ADOPT, request);
    session.answer(report, lines(report));
  }

  /// Makes the file of `NAME=FILE` absolute.
  private static String withServerPath(Session session, String text) {
    int file = text.indexOf('=') + 1;
    return file <= 1
        ? text
        : text.substring(0, file) + session.serverPath(Path.of(text.substring(file)));
  }

  private List<String> lines(Adoption report) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "%s %s%s into pool %s"
            .formatted(
                Count.of(report.files().size(), "file"),
                report.done() ? "" : "would be ",
                copy ? "copied" : "moved",
                report.pool()));
    for (AdoptedFile file : report.files()) {
      lines.add(
          "  %s%s  %s"
              .formatted(
                  file.disk(), file.snapshot() == null ? "" : "@" + file.snapshot(), file.from()));
      if (report.done()) {
        lines.add("      " + file.to());
      }
    }
    report.notes().forEach(note -> lines.add("  note: " + note));
    for (String vm : report.vms()) {
      lines.add(
          "  the definition of VM %s %s"
              .formatted(vm, report.done() ? "was updated" : "would be updated"));
    }
    if (report.done() && !copy && report.vms().isEmpty()) {
      lines.addAll(opened(report.files()));
    }
    return lines;
  }

  private static boolean isPlain(@Nullable String path) {
    return PLAIN.matcher(String.valueOf(path)).matches();
  }

  /// How the VM learns where its disk is now. A definition of libvirt may name each file of the
  /// chain.
  private static List<String> opened(List<AdoptedFile> files) {
    String first = "  next: point the VM at the new file";
    String changes =
        files.stream()
            .map(file -> " -e \"s|%s'|%s'|\"".formatted(file.from(), file.to()))
            .collect(Collectors.joining());
    return files.stream().allMatch(file -> isPlain(file.from()) && isPlain(file.to()))
        ? List.of(
            first + ". Under libvirt, where VM is its name:",
            "    virsh dumpxml --inactive --security-info VM | sed%s | virsh define /dev/stdin"
                .formatted(changes))
        : List.of(first + " (virsh edit VM, at each <source file=...>)");
  }
}

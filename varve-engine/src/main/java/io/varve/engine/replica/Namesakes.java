// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.text.Names;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Finds the VMs whose domain has taken the name of another VM. A VM keeps its name in Varve, so
/// after a rename or a new installation that name restores the former domain.
public final class Namesakes {
  /// The first such element of a definition is the domain's.
  private static final Pattern NAME = Pattern.compile("<name>([^<]*)</name>");

  private static final long LARGEST_DEFINITION = 1 << 20;

  private Namesakes() {}

  /// A warning for each other VM whose newest state is of a domain with this name.
  ///
  /// @param source as the user names it
  /// @param id of the VM that the name has selected, if it has one
  public static List<String> of(
      ReplicaReader reader,
      ReplicaInventory inventory,
      String source,
      String name,
      @Nullable UUID id) {
    Map<Object, ReplicaState> newest = new LinkedHashMap<>();
    for (ReplicaState state : inventory.states()) {
      Long size = state.files().get(ReplicaState.DEFINITION);
      if (size != null
          && size <= LARGEST_DEFINITION
          && !ReplicaState.INHERITED.equals(state.vmId())) {
        newest.put(Objects.requireNonNullElse(state.vmId(), state.vm()), state);
      }
    }
    ReplicaState own = newest.remove(id == null ? name : id);
    List<String> warnings = new ArrayList<>();
    for (ReplicaState state : newest.values()) {
      try {
        if (!state.vm().equals(name)
            && Names.isValid(state.vm())
            && isNamesake(reader, state, name, own)) {
          warnings.add(
              "this may be a former '%s': on %s, the domain of that name was saved as %s/%s"
                  .formatted(
                      name, state.taken().truncatedTo(ChronoUnit.SECONDS), source, state.vm()));
        }
      } catch (VarveException e) {
        if (!DamagedReads.isDamage(e) && e.code() != ProblemCode.FILE_NOT_FOUND) {
          throw e;
        }
        warnings.add(
            "cannot check whether %s/%s is a newer '%s': %s"
                .formatted(source, state.vm(), name, e.reason()));
      }
    }
    return warnings;
  }

  /// The selected VM may have another name in Varve than its domain, such as `web-2`.
  private static boolean isNamesake(
      ReplicaReader reader, ReplicaState state, String name, @Nullable ReplicaState own) {
    String domain = domainName(reader, state);
    return domain != null
        && (domain.equals(name)
            || (own != null
                && state.taken().isAfter(own.taken())
                && domain.equals(domainName(reader, own))));
  }

  private static @Nullable String domainName(ReplicaReader reader, ReplicaState state) {
    // The size that a peer has announced is not binding.
    ByteArrayOutputStream start =
        new ByteArrayOutputStream() {
          @Override
          public synchronized void write(byte[] piece, int offset, int length) {
            super.write(piece, offset, (int) Math.min(length, LARGEST_DEFINITION - count));
          }
        };
    reader.copyFile(state.id(), ReplicaState.DEFINITION, start);
    Matcher element = NAME.matcher(start.toString(StandardCharsets.UTF_8));
    return element.find() ? element.group(1) : null;
  }
}

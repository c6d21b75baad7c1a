// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.StoreReserve;
import io.varve.ffi.Fd;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.internal.FileErrors;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// `varve-pool.json`: identifies a directory as a virtual pool.
///
/// ```json
/// {
///   "varve-pool": 3,
///   "kind": "virtual",
///   "id": "0b0e0f6e-…",
///   "name": "main"
/// }
/// ```
///
/// Versions 1 and 2 are migrated on first use. A pool in version 1 has no metadata log.
///
/// With `"subclusters": "off"` new layers get no subclusters. `"reserve-percent"` and
/// `"reserve-bytes"` are the free space reserved for VMs; programs that do not know them keep the
/// usual one.
///
/// One flat object whose values are strings without escapes, or whole numbers; written only here.
///
/// @param id of the pool; it stays when the folder moves
/// @param name that it had when it was made
/// @param extendedL2 new layers have subclusters
/// @param version of the pool's format
/// @param reserve free space reserved for VMs; null for the default
/// @param cluster that shares the pool, or null. The file of a shared pool is written with version
///   4, so that programs which know no clusters refuse it
/// @param autoRefresh upkeep makes running VMs release deleted layers. Stored only as
///   `"auto-refresh": "off"`, which earlier releases ignore
/// @param readRate see [ReadRate]; 0 for no limit, which is not stored. Earlier releases ignore
///   `"read-rate"`
public record PoolFile(
    UUID id,
    String name,
    boolean extendedL2,
    int version,
    @Nullable StoreReserve reserve,
    @Nullable UUID cluster,
    boolean autoRefresh,
    long readRate) {
  public static final String FILE_NAME = "varve-pool.json";
  private static final String VERSION_KEY = "varve-pool";
  private static final int WITHOUT_LOG = 1;
  private static final int VERSION = 3;
  private static final int SHARED_VERSION = 4;
  private static final String CLUSTER_KEY = "cluster";
  private static final String KIND = "virtual";
  private static final String SUBCLUSTERS_KEY = "subclusters";
  private static final String AUTO_REFRESH_KEY = "auto-refresh";
  private static final String READ_RATE_KEY = "read-rate";
  private static final String OFF = "off";
  private static final String PERCENT_KEY = "reserve-percent";
  private static final String BYTES_KEY = "reserve-bytes";
  private static final int LONGEST = 4096;

  /// The placeholder for an unknown pool name in a suggested command.
  static final String UNKNOWN = "POOL";

  /// Caches the last parsed file, because an operation reads it many times.
  private static volatile @Nullable Known known;

  private record Known(Path file, String text, PoolFile content) {}

  private static final Pattern FIELD =
      Pattern.compile("\\s*\"([a-z-]+)\"\\s*:\\s*(?:\"([^\"\\\\]*)\"|(\\p{Nd}{1,9}))\\s*");

  /// A pool file in the current format.
  public PoolFile(UUID id, String name, boolean extendedL2) {
    this(id, name, extendedL2, VERSION, null, null, true, 0);
  }

  /// The same pool in the current format, or in format 1.
  public PoolFile withBooks(boolean some) {
    return new PoolFile(
        id,
        name,
        extendedL2,
        some ? VERSION : WITHOUT_LOG,
        reserve,
        cluster,
        autoRefresh,
        readRate);
  }

  public PoolFile withExtendedL2(boolean on) {
    return new PoolFile(id, name, on, version, reserve, cluster, autoRefresh, readRate);
  }

  public PoolFile withReserve(@Nullable StoreReserve other) {
    return new PoolFile(id, name, extendedL2, version, other, cluster, autoRefresh, readRate);
  }

  public PoolFile withCluster(@Nullable UUID other) {
    return new PoolFile(id, name, extendedL2, version, reserve, other, autoRefresh, readRate);
  }

  public PoolFile withAutoRefresh(boolean on) {
    return new PoolFile(id, name, extendedL2, version, reserve, cluster, on, readRate);
  }

  public PoolFile withReadRate(long other) {
    return new PoolFile(id, name, extendedL2, version, reserve, cluster, autoRefresh, other);
  }

  public boolean hasBooks() {
    return version > WITHOUT_LOG;
  }

  public boolean isCurrent() {
    return version == VERSION;
  }

  /// The content of the file, for writing it through a fence.
  public byte[] bytes() {
    return text().getBytes(StandardCharsets.UTF_8);
  }

  private String text() {
    String more = extendedL2 ? "" : more(SUBCLUSTERS_KEY, OFF);
    if (reserve != null) {
      more += more(PERCENT_KEY, String.valueOf(reserve.percent()));
      more += more(BYTES_KEY, String.valueOf(reserve.mostBytes()));
    }
    if (!autoRefresh) {
      more += more(AUTO_REFRESH_KEY, OFF);
    }
    if (readRate != 0) {
      more += more(READ_RATE_KEY, String.valueOf(readRate));
    }
    if (cluster != null) {
      more += more(CLUSTER_KEY, cluster.toString());
    }
    // Avoid %d, whose digits depend on the locale.
    return "{\n  \"%s\": %s,\n  \"kind\": \"%s\",\n  \"id\": \"%s\",\n  \"name\": \"%s\"%s\n}\n"
        .formatted(
            VERSION_KEY,
            String.valueOf(cluster == null ? version : SHARED_VERSION),
            KIND,
            id,
            name,
            more);
  }

  private static String more(String key, String value) {
    return ",\n  \"%s\": \"%s\"".formatted(key, value);
  }

  /// The name of the pool that contains a path, or `POOL` if unknown. For messages.
  public static String nameAround(@Nullable Path place) {
    for (Path at = place; at != null; at = at.getParent()) {
      if (isIn(at)) {
        try {
          return read(at).name();
        } catch (IOException | DamagedException _) {
          return UNKNOWN;
        }
      }
    }
    return UNKNOWN;
  }

  public static boolean isIn(Path folder) {
    return Files.isRegularFile(folder.resolve(FILE_NAME));
  }

  /// @throws DamagedException if it is not such a file
  public static PoolFile read(Path folder) throws IOException {
    Path file = folder.resolve(FILE_NAME);
    ByteBuffer bytes = ByteBuffer.allocate(LONGEST + 1);
    try (Fd fd = Fd.open(file, 0, OpenFlag.NONBLOCK)) {
      fd.pread(0, bytes);
    } catch (SystemCallException e) {
      throw FileErrors.of(file.toString(), "open", e);
    }
    if (!bytes.hasRemaining()) {
      throw damaged(file, "it is too long");
    }
    String content = new String(bytes.array(), 0, bytes.position(), StandardCharsets.UTF_8);
    Known before = known;
    if (before != null && before.text.equals(content) && before.file.equals(file)) {
      return before.content;
    }
    PoolFile read = read(file, content);
    known = new Known(file, content, read);
    return read;
  }

  private static PoolFile read(Path file, String content) {
    Map<String, String> fields = parse(file, content);
    String text = fields.get(VERSION_KEY);
    int version = text != null && text.matches("\\p{Nd}+") ? Integer.parseInt(text) : 0;
    if (version < WITHOUT_LOG || version > SHARED_VERSION) {
      throw damaged(file, "its version is " + text + ", expected " + VERSION);
    }
    if (!KIND.equals(fields.get("kind"))) {
      throw damaged(file, "its kind is " + fields.get("kind") + ", expected " + KIND);
    }
    String id = fields.get("id");
    String name = fields.get("name");
    if (id == null || name == null) {
      throw damaged(file, "id or name is missing");
    }
    try {
      boolean subclusters = !OFF.equals(fields.get(SUBCLUSTERS_KEY));
      UUID cluster =
          version == SHARED_VERSION ? UUID.fromString(fields.getOrDefault(CLUSTER_KEY, "")) : null;
      return new PoolFile(
          UUID.fromString(id),
          name,
          subclusters,
          Math.min(version, VERSION),
          reserve(file, fields),
          cluster,
          !OFF.equals(fields.get(AUTO_REFRESH_KEY)),
          readRate(file, fields));
    } catch (IllegalArgumentException _) {
      throw damaged(file, "its id or cluster is not a UUID");
    }
  }

  private static long readRate(Path file, Map<String, String> fields) {
    String rate = fields.getOrDefault(READ_RATE_KEY, "0");
    if (!rate.matches("[0-9]{1,18}")) {
      throw damaged(file, "its read rate is " + rate);
    }
    return Long.parseLong(rate);
  }

  private static @Nullable StoreReserve reserve(Path file, Map<String, String> fields) {
    String percent = fields.get(PERCENT_KEY);
    String bytes = fields.get(BYTES_KEY);
    if (percent == null || bytes == null) {
      return null;
    }
    try {
      return new StoreReserve(Integer.parseInt(percent), Long.parseLong(bytes));
    } catch (IllegalArgumentException _) {
      throw damaged(file, "its reserve is " + percent + "%, " + bytes + " bytes");
    }
  }

  private static Map<String, String> parse(Path file, String text) {
    String body = text.strip();
    if (!body.startsWith("{") || !body.endsWith("}") || body.length() < 2) {
      throw damaged(file, "it is not a JSON object");
    }
    Map<String, String> fields = new HashMap<>();
    for (String part : body.substring(1, body.length() - 1).split(",", -1)) {
      Matcher field = FIELD.matcher(part);
      if (!field.matches()) {
        throw damaged(file, "expected a field with a string or a number, found " + part.strip());
      }
      fields.put(field.group(1), field.group(2) != null ? field.group(2) : field.group(3));
    }
    return fields;
  }

  private static DamagedException damaged(Path file, String why) {
    return new DamagedException(
        ProblemCode.FOREIGN_FILE,
        file + " is not a pool file that this version can read: " + why,
        "Restore the file, or use the version of Varve that wrote it.");
  }
}

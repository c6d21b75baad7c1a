// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.format;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A layer's identity, stored in a header extension, so that disks, snapshots and their tree can be
/// rebuilt from a pool's files alone. QEMU preserves unknown extensions. The bytes are specified in
/// `docs/format/varve-extension.md`.
///
/// @param layerId this file
/// @param parentId the layer that backs this one, null for a disk's first layer
/// @param diskId the disk that this layer belongs to; a clone's first overlay carries the clone's
/// @param diskName 1 to [#MAX_NAME] bytes of UTF-8
/// @param snapshotName the snapshot that this frozen layer is, or was if the role is DELETED; else
///   null
/// @param snapshotId id of that snapshot, or null
/// @param createdEpochMillis when the layer was made, milliseconds since 1970 UTC
/// @param frozenEpochMillis when it was frozen, 0 while it takes writes
/// @param unknown further fields, kept byte for byte: [#origin()] if there are 16 bytes or more,
///   then a byte of flags ([#held()], [#workedWith()]); with 1 byte the flags alone. If the role is
///   DELETED the last 8 bytes are [#deletedUntil()]
public record VarveIdentity(
    UUID layerId,
    @Nullable UUID parentId,
    UUID diskId,
    String diskName,
    Role role,
    @Nullable String snapshotName,
    @Nullable UUID snapshotId,
    long createdEpochMillis,
    long frozenEpochMillis,
    Bytes unknown) {

  /// "VARV".
  public static final int MAGIC = 0x56415256;

  /// Bytes of UTF-8 in the name of a disk or a snapshot.
  public static final int MAX_NAME = 127;

  private static final int ORIGIN_LENGTH = 16;
  private static final int HELD = 1;
  private static final int WORKED_WITH = 2;
  private static final int SEALED = 4;
  private static final int TIME_LENGTH = 8;

  /// The layer's role in its disk. The ordinals are stored in the file.
  public enum Role {
    /// The active layer, which receives the disk's writes.
    ACTIVE,
    /// Frozen, and reachable by a name.
    SNAPSHOT,
    /// Frozen, without a name; it stays because other layers read it.
    RETIRED,
    /// Frozen, and kept unchanged because its deleted snapshot is still recoverable. Without a
    /// snapshot name, it is the former active layer of a recoverable deleted disk.
    DELETED
  }

  public VarveIdentity {
    requireName(diskName, "disk name");
    if (snapshotName != null) {
      requireName(snapshotName, "snapshot name");
    }
    if (unknown.length() > VarveIdentityCodec.MAX_UNKNOWN) {
      throw new IllegalArgumentException("too many unknown fields: " + unknown);
    }
  }

  private static void requireName(String name, String what) {
    int length = name.getBytes(StandardCharsets.UTF_8).length;
    if (length == 0 || length > MAX_NAME || name.indexOf('\0') >= 0) {
      throw new IllegalArgumentException(
          what + " has 1 to " + MAX_NAME + " bytes without NUL: " + length);
    }
  }

  /// The identity of an active layer.
  public static VarveIdentity active(
      UUID layerId, @Nullable UUID parentId, UUID diskId, String diskName, long createdMillis) {
    return new VarveIdentity(
        layerId,
        parentId,
        diskId,
        diskName,
        Role.ACTIVE,
        null,
        null,
        createdMillis,
        0,
        Bytes.EMPTY);
  }

  /// The same layer, frozen as a snapshot.
  public VarveIdentity asSnapshot(String name, UUID id, long frozenMillis) {
    return with(parentId, Role.SNAPSHOT, name, id, frozenMillis);
  }

  /// The same layer, frozen, without a name.
  public VarveIdentity asRetired(long frozenMillis) {
    return undeleted().with(parentId, Role.RETIRED, null, null, frozenMillis);
  }

  /// The same snapshot, deleted and recoverable until that time.
  public VarveIdentity asDeleted(long untilMillis) {
    return with(deleted(origin(), flags() & ~HELD, untilMillis))
        .with(parentId, Role.DELETED, snapshotName, snapshotId, frozenEpochMillis);
  }

  /// The snapshot as it was before it was deleted; any other layer as it is.
  public VarveIdentity undeleted() {
    return role == Role.DELETED
        ? with(fields(origin(), flags()))
            .with(parentId, Role.SNAPSHOT, snapshotName, snapshotId, frozenEpochMillis)
        : this;
  }

  /// The end of the undelete period, milliseconds since 1970 UTC; 0 for any other layer.
  public long deletedUntil() {
    int length = unknown.length();
    return role == Role.DELETED && length >= TIME_LENGTH
        ? unknown.buffer().getLong(length - TIME_LENGTH)
        : 0;
  }

  /// Returns a copy with the active role.
  public VarveIdentity asActive() {
    VarveIdentity plain = flags() == 0 ? this : with(fields(origin(), 0));
    return plain.with(parentId, Role.ACTIVE, null, null, 0);
  }

  public VarveIdentity withParent(@Nullable UUID parent) {
    return with(parent, role, snapshotName, snapshotId, frozenEpochMillis);
  }

  public VarveIdentity withDisk(UUID id, String name) {
    return new VarveIdentity(
        layerId,
        parentId,
        id,
        name,
        role,
        snapshotName,
        snapshotId,
        createdEpochMillis,
        frozenEpochMillis,
        unknown);
  }

  /// The sender's ID of the snapshot that this one replicates, or null.
  public @Nullable UUID origin() {
    if (role == Role.ACTIVE || unknown.length() < ORIGIN_LENGTH) {
      return null;
    }
    ByteBuffer bytes = unknown.buffer();
    return new UUID(bytes.getLong(), bytes.getLong());
  }

  /// The same layer as a copy of another snapshot.
  public VarveIdentity withOrigin(UUID origin) {
    return with(fields(origin, flags()));
  }

  /// True for a snapshot that a user holds: it must not be deleted.
  public boolean held() {
    return role == Role.SNAPSHOT && (flags() & HELD) != 0;
  }

  /// The same layer, held or not. Only a snapshot is held.
  public VarveIdentity withHeld(boolean held) {
    int others = flags() & ~HELD;
    return held == held() ? this : with(fields(origin(), held ? others | HELD : others));
  }

  /// True if this frozen layer has been opened for writing by an unauthorized program.
  public boolean workedWith() {
    return (flags() & WORKED_WITH) != 0;
  }

  /// Returns a copy with [#workedWith()] set.
  public VarveIdentity withWorkedWith() {
    return withFlags(flags() | WORKED_WITH);
  }

  VarveIdentity withoutWorkedWith() {
    return withFlags(flags() & ~WORKED_WITH);
  }

  /// True if [FeatureBits#SEAL] was set on a frozen layer whose header could not otherwise show
  /// that the bit has been cleared.
  boolean sealed() {
    return (flags() & SEALED) != 0;
  }

  VarveIdentity withSealed(boolean sealed) {
    return withFlags(sealed ? flags() | SEALED : flags() & ~SEALED);
  }

  private VarveIdentity withFlags(int all) {
    if (all == flags()) {
      return this;
    }
    return with(
        role == Role.DELETED ? deleted(origin(), all, deletedUntil()) : fields(origin(), all));
  }

  /// The flags; 0 for an active layer, or if none are stored.
  private int flags() {
    int length = unknown.length() - (role == Role.DELETED ? TIME_LENGTH : 0);
    return role != Role.ACTIVE && length > 0 && length % ORIGIN_LENGTH == 1
        ? unknown.buffer().get(length - 1)
        : 0;
  }

  private static Bytes fields(@Nullable UUID origin, int flags) {
    ByteBuffer bytes =
        ByteBuffer.allocate((origin == null ? 0 : ORIGIN_LENGTH) + (flags == 0 ? 0 : 1));
    if (origin != null) {
      put(bytes, origin);
    }
    if (flags != 0) {
      bytes.put((byte) flags);
    }
    return Bytes.of(bytes.array());
  }

  /// Beside the time, there is space for an origin or for flags, but not for both.
  private static Bytes deleted(@Nullable UUID origin, int flags, long until) {
    Bytes fields = fields(origin, origin == null ? flags : 0);
    return Bytes.of(
        ByteBuffer.allocate(fields.length() + TIME_LENGTH)
            .put(fields.buffer())
            .putLong(until)
            .array());
  }

  private static void put(ByteBuffer bytes, UUID id) {
    bytes.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
  }

  private VarveIdentity with(Bytes fields) {
    return new VarveIdentity(
        layerId,
        parentId,
        diskId,
        diskName,
        role,
        snapshotName,
        snapshotId,
        createdEpochMillis,
        frozenEpochMillis,
        fields);
  }

  private VarveIdentity with(
      @Nullable UUID parent,
      Role newRole,
      @Nullable String name,
      @Nullable UUID id,
      long frozenMillis) {
    return new VarveIdentity(
        layerId,
        parent,
        diskId,
        diskName,
        newRole,
        name,
        id,
        createdEpochMillis,
        frozenMillis,
        unknown);
  }

  /// Data of the extension.
  public Bytes encode() {
    return VarveIdentityCodec.encode(this);
  }

  /// @throws Qcow2FormatException CORRUPT (length, checksum, a value out of range), or UNSUPPORTED
  ///   for a newer version
  public static VarveIdentity decode(Bytes data) throws Qcow2FormatException {
    return VarveIdentityCodec.decode(data);
  }
}

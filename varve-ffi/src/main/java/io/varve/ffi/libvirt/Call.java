// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

/// The C functions that [Library] calls.
enum Call {
  /// `int virGetLastErrorCode(void)`
  ERROR_CODE("virGetLastErrorCode", 0),
  /// `const char *virGetLastErrorMessage(void)`, which libvirt owns
  ERROR_MESSAGE("virGetLastErrorMessage", 0),
  /// `void virSetErrorFunc(void *userData, virErrorFunc handler)`
  SET_ERROR_HANDLER("virSetErrorFunc", 2),
  /// `virConnectPtr virConnectOpen(const char *name)`
  OPEN("virConnectOpen", 1),
  /// `int virConnectRef(virConnectPtr conn)`
  ADD_REFERENCE("virConnectRef", 1),
  /// `int virConnectClose(virConnectPtr conn)`
  CLOSE("virConnectClose", 1),
  /// `const char *virConnectGetType(virConnectPtr conn)`, which libvirt owns
  HYPERVISOR("virConnectGetType", 1),
  /// `int virConnectGetVersion(virConnectPtr conn, unsigned long *hvVer)`
  VERSION("virConnectGetVersion", 2),
  /// `int virConnectGetLibVersion(virConnectPtr conn, unsigned long *libVer)`
  LIBRARY_VERSION("virConnectGetLibVersion", 2),
  /// `virDomainPtr virDomainLookupByName(virConnectPtr conn, const char *name)`
  LOOKUP("virDomainLookupByName", 2),
  /// `virDomainPtr virDomainLookupByUUIDString(virConnectPtr conn, const char *uuidstr)`
  LOOKUP_BY_UUID("virDomainLookupByUUIDString", 2),
  /// `int virConnectListAllDomains(virConnectPtr conn, virDomainPtr **domains, unsigned int
  /// flags)`; each entry is for [#FREE_DOMAIN], the array for [#FREE]
  DOMAINS("virConnectListAllDomains", 3),
  /// `const char *virDomainGetName(virDomainPtr domain)`, which libvirt owns
  NAME("virDomainGetName", 1),
  /// `int virDomainGetUUIDString(virDomainPtr domain, char *buf)`
  UUID("virDomainGetUUIDString", 2),
  /// `int virDomainHasManagedSaveImage(virDomainPtr dom, unsigned int flags)`
  HAS_MANAGED_SAVE("virDomainHasManagedSaveImage", 2),
  /// `char *virDomainManagedSaveGetXMLDesc(virDomainPtr domain, unsigned int flags)`, for [#FREE]
  REMOVE_MANAGED_SAVE("virDomainManagedSaveRemove", 2),
  MANAGED_SAVE_XML("virDomainManagedSaveGetXMLDesc", 2),
  /// `int virDomainManagedSaveDefineXML(virDomainPtr domain, const char *dxml, unsigned int flags)`
  DEFINE_MANAGED_SAVE("virDomainManagedSaveDefineXML", 3),
  /// `virStoragePoolPtr virStoragePoolLookupByName(virConnectPtr conn, const char *name)`, for
  /// [#FREE_POOL]
  LOOKUP_POOL("virStoragePoolLookupByName", 2),
  /// `int virConnectListAllStoragePools(virConnectPtr conn, virStoragePoolPtr **pools, unsigned int
  /// flags)`; each entry is for [#FREE_POOL], the array for [#FREE]
  POOLS("virConnectListAllStoragePools", 3),
  /// `char *virStoragePoolGetXMLDesc(virStoragePoolPtr pool, unsigned int flags)`, for [#FREE]
  POOL_XML("virStoragePoolGetXMLDesc", 2),
  /// `int virStoragePoolFree(virStoragePoolPtr pool)`
  FREE_POOL("virStoragePoolFree", 1),
  /// `virStoragePoolPtr virStoragePoolDefineXML(virConnectPtr conn, const char *xml, unsigned int
  /// flags)`
  DEFINE_POOL("virStoragePoolDefineXML", 3),
  /// `int virStoragePoolBuild(virStoragePoolPtr pool, unsigned int flags)`
  BUILD_POOL("virStoragePoolBuild", 2),
  /// `int virStoragePoolCreate(virStoragePoolPtr pool, unsigned int flags)`
  START_POOL("virStoragePoolCreate", 2),
  /// `int virStoragePoolIsActive(virStoragePoolPtr pool)`
  POOL_ACTIVE("virStoragePoolIsActive", 1),
  /// `int virStoragePoolIsPersistent(virStoragePoolPtr pool)`
  POOL_PERSISTENT("virStoragePoolIsPersistent", 1),
  /// `int virStoragePoolGetAutostart(virStoragePoolPtr pool, int *autostart)`
  POOL_AUTOSTART("virStoragePoolGetAutostart", 2),
  /// `int virStoragePoolSetAutostart(virStoragePoolPtr pool, int autostart)`
  SET_POOL_AUTOSTART("virStoragePoolSetAutostart", 2),
  /// `int virNetworkIsPersistent(virNetworkPtr net)`
  NETWORK_PERSISTENT("virNetworkIsPersistent", 1),
  /// `int virNetworkUpdate(virNetworkPtr network, unsigned int command, unsigned int section, int
  /// parentIndex, const char *xml, unsigned int flags)`
  UPDATE_NETWORK("virNetworkUpdate", 6),
  /// `virNetworkPtr virNetworkLookupByName(virConnectPtr conn, const char *name)`
  LOOKUP_NETWORK("virNetworkLookupByName", 2),
  /// `char *virNetworkGetXMLDesc(virNetworkPtr network, unsigned int flags)`, for [#FREE]
  NETWORK_XML("virNetworkGetXMLDesc", 2),
  /// `int virNetworkIsActive(virNetworkPtr net)`
  NETWORK_ACTIVE("virNetworkIsActive", 1),
  /// `virNetworkPtr virNetworkCreateXML(virConnectPtr conn, const char *xmlDesc)`
  CREATE_TRANSIENT_NETWORK("virNetworkCreateXML", 2),
  /// `int virNetworkDestroy(virNetworkPtr network)`
  DESTROY_NETWORK("virNetworkDestroy", 1),
  /// `int virNetworkFree(virNetworkPtr network)`
  FREE_NETWORK("virNetworkFree", 1),
  /// `virNetworkPtr virNetworkDefineXML(virConnectPtr conn, const char *xml)`
  DEFINE_NETWORK("virNetworkDefineXML", 2),
  /// `int virNetworkCreate(virNetworkPtr network)`
  START_NETWORK("virNetworkCreate", 1),
  /// `int virNetworkGetAutostart(virNetworkPtr network, int *autostart)`
  NETWORK_AUTOSTART("virNetworkGetAutostart", 2),
  /// `int virNetworkSetAutostart(virNetworkPtr network, int autostart)`
  SET_NETWORK_AUTOSTART("virNetworkSetAutostart", 2),
  /// `virDomainPtr virDomainDefineXML(virConnectPtr conn, const char *xml)`
  DEFINE("virDomainDefineXML", 2),
  /// `virDomainPtr virDomainCreateXML(virConnectPtr conn, const char *xmlDesc, unsigned int flags)`
  CREATE_TRANSIENT("virDomainCreateXML", 3),
  /// `char *virConnectGetCapabilities(virConnectPtr conn)`, for [#FREE]
  CAPABILITIES("virConnectGetCapabilities", 1),
  /// `char *virConnectDomainXMLToNative(virConnectPtr conn, const char *format, const char *xml,
  /// unsigned int flags)`, for [#FREE]
  TO_NATIVE("virConnectDomainXMLToNative", 4),
  /// `int virDomainRestoreFlags(virConnectPtr conn, const char *from, const char *dxml, unsigned
  /// int flags)`
  RESTORE("virDomainRestoreFlags", 4),
  /// `int virDomainSaveImageDefineXML(virConnectPtr conn, const char *file, const char *dxml,
  /// unsigned int flags)`
  DEFINE_SAVE_IMAGE("virDomainSaveImageDefineXML", 4),
  /// `int virDomainGetTime(virDomainPtr dom, long long *seconds, unsigned int *nseconds, unsigned
  /// int flags)`
  TIME("virDomainGetTime", 4),
  /// `int virDomainSetTime(virDomainPtr dom, long long seconds, unsigned int nseconds, unsigned int
  /// flags)`
  SET_TIME("virDomainSetTime", 4),
  /// `int virDomainFree(virDomainPtr domain)`
  FREE_DOMAIN("virDomainFree", 1),
  /// `char *virDomainGetXMLDesc(virDomainPtr domain, unsigned int flags)`, for [#FREE]
  XML("virDomainGetXMLDesc", 2),
  /// `int virDomainGetState(virDomainPtr domain, int *state, int *reason, unsigned int flags)`
  STATE("virDomainGetState", 4),
  /// `int virDomainGetDiskErrors(virDomainPtr dom, virDomainDiskErrorPtr errors, unsigned int
  /// maxerrors, unsigned int flags)`; each name is for [#FREE]
  DISK_ERRORS("virDomainGetDiskErrors", 4),
  /// `int virDomainIsPersistent(virDomainPtr dom)`
  PERSISTENT("virDomainIsPersistent", 1),
  /// `int virDomainGetAutostart(virDomainPtr domain, int *autostart)`
  AUTOSTART("virDomainGetAutostart", 2),
  /// `int virDomainSetAutostart(virDomainPtr domain, int autostart)`
  SET_AUTOSTART("virDomainSetAutostart", 2),
  /// `int virDomainRename(virDomainPtr dom, const char *new_name, unsigned int flags)`
  RENAME("virDomainRename", 3),
  /// `int virDomainUndefineFlags(virDomainPtr domain, unsigned int flags)`
  UNDEFINE("virDomainUndefineFlags", 2),
  /// `int virDomainCreate(virDomainPtr domain)`
  CREATE("virDomainCreate", 1),
  /// `int virDomainDestroy(virDomainPtr domain)`
  DESTROY("virDomainDestroy", 1),
  /// `int virDomainResume(virDomainPtr domain)`
  RESUME("virDomainResume", 1),
  /// `int virDomainShutdown(virDomainPtr domain)`
  SHUTDOWN("virDomainShutdown", 1),
  /// `int virDomainSuspend(virDomainPtr domain)`
  SUSPEND("virDomainSuspend", 1),
  /// `int virDomainReset(virDomainPtr domain, unsigned int flags)`
  RESET("virDomainReset", 2),
  /// `int virDomainAttachDeviceFlags(virDomainPtr domain, const char *xml, unsigned int flags)`
  ATTACH("virDomainAttachDeviceFlags", 3),
  /// `int virDomainDetachDeviceFlags(virDomainPtr domain, const char *xml, unsigned int flags)`
  DETACH("virDomainDetachDeviceFlags", 3),
  /// `int virDomainUpdateDeviceFlags(virDomainPtr domain, const char *xml, unsigned int flags)`
  UPDATE("virDomainUpdateDeviceFlags", 3),
  /// `virDomainSnapshotPtr virDomainSnapshotCreateXML(virDomainPtr domain, const char *xmlDesc,
  /// unsigned int flags)`
  SNAPSHOT("virDomainSnapshotCreateXML", 3),
  /// `int virDomainListAllSnapshots(virDomainPtr domain, virDomainSnapshotPtr **snaps, unsigned int
  /// flags)`; each entry is for [#FREE_SNAPSHOT], the array for [#FREE]
  SNAPSHOTS("virDomainListAllSnapshots", 3),
  /// `const char *virDomainSnapshotGetName(virDomainSnapshotPtr snapshot)`, which libvirt owns
  SNAPSHOT_NAME("virDomainSnapshotGetName", 1),
  /// `char *virDomainSnapshotGetXMLDesc(virDomainSnapshotPtr snapshot, unsigned int flags)`, for
  /// [#FREE]
  SNAPSHOT_XML("virDomainSnapshotGetXMLDesc", 2),
  /// `int virDomainSnapshotIsCurrent(virDomainSnapshotPtr snapshot, unsigned int flags)`
  IS_CURRENT("virDomainSnapshotIsCurrent", 2),
  /// `int virDomainRevertToSnapshot(virDomainSnapshotPtr snapshot, unsigned int flags)`
  REVERT("virDomainRevertToSnapshot", 2),
  /// `int virDomainSnapshotDelete(virDomainSnapshotPtr snapshot, unsigned int flags)`
  DELETE_SNAPSHOT("virDomainSnapshotDelete", 2),
  /// `int virDomainSnapshotFree(virDomainSnapshotPtr snapshot)`
  FREE_SNAPSHOT("virDomainSnapshotFree", 1),
  /// `int virDomainInterfaceAddresses(virDomainPtr dom, virDomainInterfacePtr **ifaces, unsigned
  /// int source, unsigned int flags)`; each entry is for [#FREE_INTERFACE], the array for [#FREE]
  INTERFACE_ADDRESSES("virDomainInterfaceAddresses", 4),
  /// `void virDomainInterfaceFree(virDomainInterfacePtr iface)`
  FREE_INTERFACE("virDomainInterfaceFree", 1),
  /// `int virDomainFSFreeze(virDomainPtr dom, const char **mountpoints, unsigned int nmountpoints,
  /// unsigned int flags)`
  FREEZE("virDomainFSFreeze", 4),
  /// `int virDomainFSThaw(virDomainPtr dom, const char **mountpoints, unsigned int nmountpoints,
  /// unsigned int flags)`
  THAW("virDomainFSThaw", 4),
  /// `int virDomainGetFSInfo(virDomainPtr dom, virDomainFSInfoPtr **info, unsigned int flags)`;
  /// each entry is for [#FREE_FILE_SYSTEM], the array for [#FREE]
  FILE_SYSTEMS("virDomainGetFSInfo", 3),
  /// `void virDomainFSInfoFree(virDomainFSInfoPtr info)`
  FREE_FILE_SYSTEM("virDomainFSInfoFree", 1),
  /// `int virDomainGetGuestInfo(virDomainPtr domain, unsigned int types, virTypedParameterPtr
  /// *params, int *nparams, unsigned int flags)`, for [#FREE_PARAMETERS]
  GUEST_INFO("virDomainGetGuestInfo", 5),
  /// `int virTypedParamsGetString(virTypedParameterPtr params, int nparams, const char *name, const
  /// char **value)`, which leaves the string in `params`
  TEXT_PARAMETER("virTypedParamsGetString", 4),
  /// `int virDomainGetJobStats(virDomainPtr domain, int *type, virTypedParameterPtr *params, int
  /// *nparams, unsigned int flags)`, for [#FREE_PARAMETERS]
  JOB("virDomainGetJobStats", 5),
  /// `int virTypedParamsGetInt(virTypedParameterPtr params, int nparams, const char *name, int
  /// *value)`, which returns 0 where there is none of that name
  PARAMETER("virTypedParamsGetInt", 4),
  /// `void virTypedParamsFree(virTypedParameterPtr params, int nparams)`
  FREE_PARAMETERS("virTypedParamsFree", 2),
  /// `virStreamPtr virStreamNew(virConnectPtr conn, unsigned int flags)`
  NEW_STREAM("virStreamNew", 2),
  /// `int virDomainOpenConsole(virDomainPtr dom, const char *dev_name, virStreamPtr st, unsigned
  /// int flags)`
  OPEN_CONSOLE("virDomainOpenConsole", 4),
  /// `int virStreamRecv(virStreamPtr stream, char *data, size_t nbytes)`, which returns -2 if a
  /// non-blocking stream has no data
  RECEIVE("virStreamRecv", 3),
  /// `int virStreamFree(virStreamPtr stream)`
  FREE_STREAM("virStreamFree", 1),
  /// `int virDomainBlockCopy(virDomainPtr dom, const char *disk, const char *destxml,
  /// virTypedParameterPtr params, int nparams, unsigned int flags)`
  BLOCK_COPY("virDomainBlockCopy", 6),
  /// `int virDomainGetBlockJobInfo(virDomainPtr dom, const char *disk, virDomainBlockJobInfoPtr
  /// info, unsigned int flags)`, which returns 0 if there is no job
  BLOCK_JOB("virDomainGetBlockJobInfo", 4),
  /// `int virDomainBlockJobAbort(virDomainPtr dom, const char *disk, unsigned int flags)`
  END_BLOCK_JOB("virDomainBlockJobAbort", 3),
  /// `int virDomainBlockResize(virDomainPtr dom, const char *disk, unsigned long long size,
  /// unsigned int flags)`
  BLOCK_RESIZE("virDomainBlockResize", 4),
  /// `int virTypedParamsAddString(virTypedParameterPtr *params, int *nparams, int *maxparams, const
  /// char *name, const char *value)`
  ADD_PARAMETER("virTypedParamsAddString", 5),
  /// `int virDomainMigrateToURI3(virDomainPtr domain, const char *dconnuri, virTypedParameterPtr
  /// params, unsigned int nparams, unsigned int flags)`
  MIGRATE("virDomainMigrateToURI3", 5),
  /// `int virDomainGetJobInfo(virDomainPtr domain, virDomainJobInfoPtr info)`
  JOB_INFO("virDomainGetJobInfo", 2),
  /// `int virDomainAbortJob(virDomainPtr domain)`
  ABORT_JOB("virDomainAbortJob", 1),
  /// `int virDomainGetBlockInfo(virDomainPtr domain, const char *disk, virDomainBlockInfoPtr info,
  /// unsigned int flags)`
  BLOCK_INFO("virDomainGetBlockInfo", 4),
  /// In [Library#QEMU_FILE].
  MONITOR_COMMAND("virDomainQemuMonitorCommand", 4),
  /// `int virDomainQemuMonitorCommandWithFiles(virDomainPtr domain, const char *cmd, unsigned int
  /// ninfiles, int *infiles, unsigned int *noutfiles, int **outfiles, char **result, unsigned int
  /// flags)`, in [Library#QEMU_FILE] since libvirt 8.2
  MONITOR_COMMAND_WITH_FILES("virDomainQemuMonitorCommandWithFiles", 8),
  /// `char *virDomainQemuAgentCommand(virDomainPtr domain, const char *cmd, int timeout, unsigned
  /// int flags)`, in [Library#QEMU_FILE]
  AGENT_COMMAND("virDomainQemuAgentCommand", 4),
  /// `int virDomainBackupBegin(virDomainPtr domain, const char *backupXML, const char
  /// *checkpointXML, unsigned int flags)`
  BEGIN_BACKUP("virDomainBackupBegin", 4),
  /// `char *virDomainBackupGetXMLDesc(virDomainPtr domain, unsigned int flags)`
  BACKUP_XML("virDomainBackupGetXMLDesc", 2),
  /// `virDomainCheckpointPtr virDomainCheckpointCreateXML(virDomainPtr domain, const char *xmlDesc,
  /// unsigned int flags)`
  CREATE_CHECKPOINT("virDomainCheckpointCreateXML", 3),
  /// `virDomainCheckpointPtr virDomainCheckpointLookupByName(virDomainPtr domain, const char *name,
  /// unsigned int flags)`
  FIND_CHECKPOINT("virDomainCheckpointLookupByName", 3),
  /// `int virDomainCheckpointDelete(virDomainCheckpointPtr checkpoint, unsigned int flags)`
  DELETE_CHECKPOINT("virDomainCheckpointDelete", 2),
  /// `int virDomainCheckpointFree(virDomainCheckpointPtr checkpoint)`
  FREE_CHECKPOINT("virDomainCheckpointFree", 1),
  /// `void free(void *ptr)` of the C library
  FREE("free", 1);

  final String symbol;
  final int parameters;

  Call(String symbol, int parameters) {
    this.symbol = symbol;
    this.parameters = parameters;
  }
}

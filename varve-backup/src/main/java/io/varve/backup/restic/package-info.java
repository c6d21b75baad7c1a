// SPDX-License-Identifier: Apache-2.0

/// Version 2 of restic's repository format, as its design document specifies it.
package io.varve.backup.restic;

// SPDX-License-Identifier: Apache-2.0

/// Storages that wrap others or live in memory, and calls on directories and file systems.
package io.varve.image.storage.internal;

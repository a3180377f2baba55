internal import Storage

/// Hides the deprecated type of the same name in DataModel.
typealias IndexTarget = Storage.IndexTarget

// What HOLD and GROUPTTL add to the interfaces of extensions and settings.

export {}

declare module '../../stream/extension.js' {
  interface PackedExtension<Group> {
    /** As GroupExtension.holdsBack, without opening that. */
    holdsBack(name: string): boolean
  }
  interface GroupExtension {
    /** Whether retention spares what the group has not finished, and MAXBACKLOG counts it. Reads nothing. */
    readonly holdsBack: boolean
  }
}

declare module './stream-policy.js' {
  interface StreamSettings {
    readonly groupttl?: number
  }
}

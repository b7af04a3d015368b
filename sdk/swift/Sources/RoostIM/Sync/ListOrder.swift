/// Keeps the listed conversations in order by moving only those that changed, and publishes the list and its windows.
@RoostActor final class ListOrder {
    struct Place {
        /// Pinned conversations come first, and then the most recently active.
        let order: (Int, Int, String)
        let row: ListRow
    }

    /// The first rows of the list, for one screen.
    @RoostActor final class Window {
        let live = Live(ListWindow())
        var length: Int

        init(length: Int) { self.length = length }
    }

    let all = Live<[Conversation]>([])
    private var windows: [Window] = []
    private var orders: [String: (Int, Int, String)] = [:]
    private var places: [Place] = []
    private var summaries: [Conversation] = []

    func open(_ window: Window) {
        windows.append(window)
        publish(window)
    }

    func close(_ window: Window) {
        windows.removeAll { $0 === window }
        window.live.finish()
    }

    func close() {
        all.finish()
        for window in windows { close(window) }
    }

    /// Moves, adds or removes the conversations with these IDs. `place` returns `nil` for one that is not listed.
    func update(_ ids: Set<String>, place: (String) -> Place?) {
        guard !ids.isEmpty else { return }
        if ids.count > 32 {
            places = (places.filter { !ids.contains($0.order.2) } + ids.compactMap(place)).sorted { $0.order < $1.order }
            orders = Dictionary(places.map { ($0.order.2, $0.order) }) { $1 }
            summaries = places.map(\.row.conversation)
        } else {
            for id in ids { move(id, to: place(id)) }
        }
        all.set(summaries)
        for window in windows { publish(window) }
    }

    func publish(_ window: Window) {
        guard windows.contains(where: { $0 === window }) else { return }
        window.live.set(ListWindow(rows: places.prefix(window.length).map(\.row), hasMore: places.count > window.length))
    }

    private func move(_ id: String, to place: Place?) {
        let old = orders[id].map(position)
        orders[id] = place?.order
        if let old, let place, [old, old + 1].contains(position(of: place.order)) {
            (places[old], summaries[old]) = (place, place.row.conversation)
            return
        }
        if let old {
            places.remove(at: old)
            summaries.remove(at: old)
        }
        guard let place else { return }
        let new = position(of: place.order)
        places.insert(place, at: new)
        summaries.insert(place.row.conversation, at: new)
    }

    private func position(of order: (Int, Int, String)) -> Int {
        var (low, high) = (0, places.count)
        while low < high {
            let middle = (low + high) / 2
            if places[middle].order < order { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

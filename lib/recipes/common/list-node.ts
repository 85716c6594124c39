/**
 * A node of a circular list, for short-lived entries that must leave it in constant time. Outside a
 * list, it is its own neighbour.
 */
export class ListNode {
  previous: this = this
  next: this = this

  insertBefore(this: ListNode, next: ListNode): void {
    this.previous = next.previous
    this.next = next
    this.previous.next = next.previous = this
  }

  unlink(): void {
    this.previous.next = this.next
    this.next.previous = this.previous
    this.previous = this.next = this
  }
}
